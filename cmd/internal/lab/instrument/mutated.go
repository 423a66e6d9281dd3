package instrument

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"

	"balsa/raft/mutants"
	"balsa/raft/sim/probe"
)

// mutatedFunction is a function with a mutant in it. It has its own name, and the real
// function calls it while the mutant is enabled.
type mutatedFunction struct {
	mutant string
	real   functionText
	name   string
	text   string
	lines  []probe.Line
}

// mutatedFunctions returns the functions that a mutant changes. It fails if the mutant
// changes any other part of the file, except an import that only the real code needs.
func mutatedFunctions(m mutants.Mutant, root, original string) ([]mutatedFunction, error) {
	changed, err := m.Apply(root)
	if err != nil {
		return nil, err
	}
	before, restBefore, err := functionsOf(original)
	if err != nil {
		return nil, err
	}
	after, restAfter, err := functionsOf(string(changed))
	if err != nil {
		return nil, err
	}
	if restBefore != restAfter || len(before) != len(after) {
		return nil, fmt.Errorf("mutant %s changes more than functions, so the lab cannot switch it on: write it as a change within functions", m.Name)
	}
	var mutated []mutatedFunction
	for i, f := range after {
		if f.text == before[i].text {
			continue
		}
		name := f.name + "_" + strings.ReplaceAll(m.Name, "-", "_")
		text, lines := compare(before[i], f)
		mutated = append(mutated, mutatedFunction{
			mutant: m.Name, real: before[i], name: name,
			text: strings.Replace(text, f.name+"(", name+"(", 1), lines: lines,
		})
	}
	return mutated, nil
}

// functionText is the source of a function, in whole lines.
type functionText struct {
	key  string // the name with the type of the receiver
	name string
	text string
	line int
}

// functionsOf returns the functions of a file, and everything else in it except the
// imports.
func functionsOf(source string) (functions []functionText, rest string, err error) {
	set := token.NewFileSet()
	parsed, err := parser.ParseFile(set, "", source, parser.SkipObjectResolution)
	if err != nil {
		return nil, "", err
	}
	end := 0
	for _, d := range parsed.Decls {
		from, to := set.Position(d.Pos()), endOfLine(source, set.Position(d.End()).Offset)
		switch d := d.(type) {
		case *ast.FuncDecl:
			functions = append(functions, functionText{keyOf(d), d.Name.Name, source[from.Offset:to], from.Line})
		case *ast.GenDecl:
			if d.Tok != token.IMPORT {
				continue
			}
		}
		rest += source[end:from.Offset]
		end = to
	}
	return functions, rest + source[end:], nil
}

func endOfLine(text string, offset int) int {
	if n := strings.IndexByte(text[offset:], '\n'); n >= 0 {
		return offset + n
	}
	return len(text)
}

// keyOf returns the name of a function with the type of its receiver.
func keyOf(d *ast.FuncDecl) string {
	if d.Recv == nil {
		return d.Name.Name
	}
	t := d.Recv.List[0].Type
	if pointer, ok := t.(*ast.StarExpr); ok {
		t = pointer.X
	}
	return t.(*ast.Ident).Name + "." + d.Name.Name
}

var ruleTag = regexp.MustCompile(`(?m)\s*/{2} rule:([a-z]+\.[a-z-]+).*$`)

// linesOf returns the lines of a text, of which the first has the given number. It
// removes the tags of rules from them.
func linesOf(text string, first int) []probe.Line {
	var lines []probe.Line
	for i, line := range strings.Split(text, "\n") {
		l := probe.Line{Number: first + i, Text: ruleTag.ReplaceAllString(line, "")}
		if tag := ruleTag.FindStringSubmatch(line); tag != nil {
			l.Rule = tag[1]
		}
		lines = append(lines, l)
	}
	return lines
}

// compare returns the text of a mutated function, and the lines of both versions with the
// changes marked. All changes are in one place, because mutants are small. The text lacks
// the lines of which the mutant leaves nothing but the tag of a rule.
func compare(original, mutated functionText) (string, []probe.Line) {
	before, after := linesOf(original.text, original.line), linesOf(mutated.text, 0)
	begin, end := 0, 0 // the number of equal lines there
	shorter := min(len(before), len(after))
	for begin < shorter && before[begin].Text == after[begin].Text {
		begin++
	}
	for end < shorter-begin && before[len(before)-1-end].Text == after[len(after)-1-end].Text {
		end++
	}
	lines, text := slices.Clone(before[:begin]), strings.Split(mutated.text, "\n")
	for _, removed := range before[begin : len(before)-end] {
		removed.Change = "-"
		lines = append(lines, removed)
	}
	kept := slices.Clone(text[:begin])
	for i := begin; i < len(after)-end; i++ {
		if strings.TrimSpace(after[i].Text) != "" {
			lines = append(lines, probe.Line{Text: after[i].Text, Change: "+", Rule: after[i].Rule})
			kept = append(kept, text[i])
		}
	}
	kept = append(kept, text[len(text)-end:]...)
	return strings.Join(kept, "\n"), append(lines, before[len(before)-end:]...)
}
