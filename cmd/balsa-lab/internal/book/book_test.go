package book

import (
	"strings"
	"testing"
	"testing/fstest"
)

// smallBook is published at an address, which the site must not depend on.
var smallBook = fstest.MapFS{
	addressFile: {Data: []byte("https://example.com/balsa/\n")},
	contents: {Data: []byte("# Contents\n\n" +
		"## Begin\n\n| Page |\n|---|\n| [1. One](01-one.md) |\n| [2. Two](02-two.md) |\n\n" +
		"## Later\n\n| Page |\n|---|\n| [A](more.md) |\n")},
	folder + "01-one.md": {Data: []byte("# 1. One\n\n## First\n\nSee chapter\n2, chapters 1 and 2, chapter 7, `chapter 2` and [all of chapter 2](02-two.md#summary).\n\n" +
		"### Detail\n\n![A drawing.](drawings/a.svg)\n\n*Its caption.*\n\n## Summary\n\n" +
		"[A run](../../raft/testdata/scripts/election), [a step](https://example.com/balsa/#election/3), [a file](../../.ci/run).\n")},
	folder + "02-two.md":             {Data: []byte("# 2. Two\n\n## Summary\n")},
	folder + "more.md":               {Data: []byte("# Appendix A: More\n\n## Only\n")},
	folder + "drawings/a.svg":        {},
	"raft/testdata/scripts/election": {},
	".ci/run":                        {},
}

func TestPagesHaveNumbersAndLinks(t *testing.T) {
	site, err := Render(smallBook)
	if err != nil {
		t.Fatal(err)
	}
	for file, parts := range map[string][]string{
		"book/01-one.html": {
			`<h2 id="summary"><a href="#summary"><span class="number">1.2</span> Summary</a></h2>`,
			`<h3 id="detail"><a href="#detail"><span class="number">1.1.1</span> Detail</a></h3>`,
			`aria-label="Sections 1.1 to 1.2">` + "\n" + `<a href="#first"><span class="number">1.1</span> First</a>`,
			`href="#figure-1-1">Figure 1.1</a> <em>Its caption.</em>`,
			`See <a class="mention" href="../book/02-two.html">chapter` + "\n" + `2</a>`,
			`chapters <a class="mention" href="../book/01-one.html">1</a> and <a class="mention" href="../book/02-two.html">2</a>`,
			`, chapter 7, <code>chapter 2</code> and <a href="../book/02-two.html#summary">all of chapter 2</a>`,
			`<a href="../#election">A run</a>, <a href="../#election/3">a step</a>, <a href="../book/files/dot-ci/run.html">`,
		},
		"book/02-two.html": {`<a rel="prev" href="../book/01-one.html">`},
		"book/more.html":   {`<span class="number">A.1</span> Only`, `<details open><summary>Later</summary>`},
		"book/whole.html": {
			"To search it, press Ctrl+F",
			`<section id="02-two">`, `<h2 id="01-one/summary"><a href="#01-one/summary">`, `<h2 id="02-two/summary">`,
			`<a href="#02-two/summary">all of chapter 2</a>`, `<a href="#02-two">2. Two</a>`, `<a href="../#election">`,
		},
		"book/files/dot-ci/run.html": {"<h1>.ci/run</h1>"},
	} {
		for _, part := range parts {
			if !strings.Contains(string(site[file]), part) {
				t.Errorf("%s lacks %s:\n%s", file, part, site[file])
			}
		}
	}
}
