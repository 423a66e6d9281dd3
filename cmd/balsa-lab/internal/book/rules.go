package book

import (
	"fmt"
	"io/fs"
	"regexp"
	"strings"
)

const (
	rulesFile    = "docs/design/rules.md"
	pitfallsFile = "docs/course/pitfalls.md"
)

var (
	// ruleRow matches a row of rulesFile: the rule's name, and the file that implements it.
	ruleRow = regexp.MustCompile("(?m)^\\| `([a-z.-]+)` \\|.*? \\| \\[`([^`]+\\.go)`\\]")
	// explanation matches the directive above a paragraph that explains some rules:
	//
	//	<!-- explains: vote.once term.adopt -->
	explanation = regexp.MustCompile(`(?m)^<!-- explains: (.+) -->`)
	// namedRow matches the beginning of a row in the HTML of rulesFile or pitfallsFile.
	namedRow = regexp.MustCompile(`<tr>(\n<td>(?:<code>)?([\w.-]+)<)`)
)

// rule names the files that implement and explain a rule. They link to each other at ruleAnchor.
type rule struct {
	code string
	// passage is rulesFile if no page explains the rule.
	passage string
}

func ruleAnchor(name string) string { return "rule-" + name }

// findRules returns the rules by name. It skips the pages that a reader has deleted.
func findRules(repository fs.FS) map[string]rule {
	rules := map[string]rule{}
	table, _ := fs.ReadFile(repository, rulesFile)
	for _, m := range ruleRow.FindAllStringSubmatch(string(table), -1) {
		rules[m[1]] = rule{code: m[2], passage: rulesFile}
	}
	pages, _ := fs.Glob(repository, "docs/*/[^.]*.md")
	for _, file := range pages {
		text, _ := fs.ReadFile(repository, file)
		for _, m := range explanation.FindAllStringSubmatch(string(text), -1) {
			for name := range strings.FieldsSeq(m[1]) {
				rules[name] = rule{code: rules[name].code, passage: file}
			}
		}
	}
	return rules
}

// linkRules replaces each directive "explains" by links to the lines that implement its rules.
func (p *page) linkRules(html string) string {
	return explanation.ReplaceAllStringFunc(html, func(match string) string {
		var links []string
		for name := range strings.FieldsSeq(explanation.FindStringSubmatch(match)[1]) {
			anchor := ruleAnchor(name)
			links = append(links, fmt.Sprintf(`<a id="%s" href="%s">%s</a>`, anchor, p.linkTo(p.rules[name].code, anchor), name))
		}
		return `<p class="rules">In the code: ` + strings.Join(links, ", ") + "</p>"
	})
}

// anchorRows lets a link lead to one row in the table of the rules or of the pitfalls.
func (p *page) anchorRows(html string) string {
	switch p.file {
	case rulesFile:
		return namedRow.ReplaceAllString(html, `<tr id="`+ruleAnchor("${2}")+`">$1`)
	case pitfallsFile:
		return namedRow.ReplaceAllString(html, `<tr id="pitfall-${2}">$1`)
	}
	return html
}
