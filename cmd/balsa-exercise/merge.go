package main

import (
	"fmt"
	"go/scanner"
	"go/token"
	"slices"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
)

// listing is a Go file, line by line. Comments and spaces do not count in comparisons.
type listing struct {
	// code has the tokens of each line that has any.
	code []string
	// texts are the same lines as they are written, each with the comments above it.
	texts []string
}

func newListing(source []byte) (l listing) {
	lines := slices.Collect(strings.Lines(string(source) + "\n"))
	code := make([]string, len(lines))
	var tokens scanner.Scanner
	file := token.NewFileSet().AddFile("", -1, len(source))
	tokens.Init(file, source, nil, 0)
	for at, kind, text := tokens.Scan(); kind != token.EOF; at, kind, text = tokens.Scan() {
		if kind != token.SEMICOLON {
			code[file.PositionFor(at, false).Line-1] += fmt.Sprint(kind, " ", text, " ")
		}
	}
	text := ""
	for i, line := range lines {
		if text += line; code[i] != "" {
			l.code, l.texts, text = append(l.code, code[i]), append(l.texts, text), ""
		}
	}
	return l
}

// compare returns the ranges of lines that are equal in two listings, and those that are not.
func compare(a, b listing) (equal, changed []difflib.OpCode) {
	for _, op := range difflib.NewMatcherWithJunk(a.code, b.code, false, nil).GetOpCodes() {
		if op.Tag == 'e' {
			equal = append(equal, op)
		} else {
			changed = append(changed, op)
		}
	}
	return equal, changed
}

// describeEdit lists the lines that an edit has removed and added.
func describeEdit(base, edited listing) (lines []string) {
	list := func(sign string, texts []string) {
		for _, text := range texts {
			text = strings.TrimSpace(text)
			lines = append(lines, sign+strings.TrimSpace(text[strings.LastIndex(text, "\n")+1:]))
		}
	}
	_, changed := compare(base, edited)
	for _, op := range changed {
		list("- ", base.texts[op.I1:op.I2])
		list("+ ", edited.texts[op.J1:op.J2])
	}
	return lines
}

// merge repeats in today's file the edit that has turned base into edited. It returns nil if both
// have changed the same line. Unlike git, it accepts changes of adjacent lines: the checks judge the result.
func merge(base, edited, today listing) []byte {
	kept, updates := compare(base, today)
	_, edits := compare(base, edited)
	texts := slices.Clone(today.texts)
	for _, edit := range slices.Backward(edits) {
		i := slices.IndexFunc(kept, func(op difflib.OpCode) bool { return op.I1 <= edit.I1 && edit.I2 <= op.I2 })
		switch {
		case slices.ContainsFunc(updates, func(op difflib.OpCode) bool {
			return op.I1 == edit.I1 && op.I2 == edit.I2 && slices.Equal(today.code[op.J1:op.J2], edited.code[edit.J1:edit.J2])
		}): // the reader has started between two releases
		case i < 0:
			return nil
		default:
			shift := kept[i].J1 - kept[i].I1
			texts = slices.Replace(texts, edit.I1+shift, edit.I2+shift, edited.texts[edit.J1:edit.J2]...)
		}
	}
	return []byte(strings.Join(texts, ""))
}
