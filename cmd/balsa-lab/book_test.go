package main

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"balsa/cmd/internal/lab"
	"balsa/cmd/internal/lab/instrument"
	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
	"balsa/raft/platform"
)

var updateBook = flag.Bool("update", false, "draw the figures of docs/book")

// TestFigures compares the figures of the book, and the Markdown that shows them, with the runs.
func TestFigures(t *testing.T) {
	level.CI(t)
	root, err := moduleRoot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var files map[string]string
	err = withOverlay(root, instrument.Build{Core: true}, func(overlay string) error {
		out, err := goCommand(t.Context(), []string{"PWD=" + root}, "run", "-C", root, "-overlay", overlay, "./cmd/balsa-lab/internal/figures")
		return cmp.Or(err, json.Unmarshal([]byte(out), &files))
	})
	if err != nil {
		t.Fatal(err)
	}
	const remedy = "run go generate ./docs"
	committed, err := fs.Glob(os.DirFS(root), "docs/book/figures/[^.]*.svg")
	if err != nil || len(committed) == 0 {
		t.Errorf("found no figures: %v", err)
	}
	for _, file := range committed {
		if _, used := files[file]; !used && (!*updateBook || os.Remove(filepath.Join(root, file)) != nil) {
			t.Errorf("no directive draws %s: %s", file, remedy)
		}
	}
	for file, want := range files {
		got, _ := os.ReadFile(filepath.Join(root, file))
		if string(platform.PlainText(got)) != want && (!*updateBook || writeFile(filepath.Join(root, file), []byte(want)) != nil) {
			t.Errorf("%s is out of date: %s, look at the figures that change, and check the text around them", file, remedy)
		}
	}
}

func TestEveryChapterBecomesAPage(t *testing.T) {
	const root = "../.."
	dir := t.TempDir()
	chapters, _ := fs.Glob(os.DirFS(root+"/docs"), "book/[0-9]*.md")
	if err := writeBook(root, dir); err != nil || len(chapters) == 0 {
		t.Fatalf("%d chapters: %v", len(chapters), err)
	}
	for _, chapter := range chapters {
		page, err := os.ReadFile(filepath.Join(dir, strings.TrimSuffix(chapter, ".md")+".html"))
		if !strings.Contains(string(page), "<title>") {
			t.Errorf("%s has no page: %v", chapter, err)
		}
	}
}

var reference = regexp.MustCompile(`(?:href|src)="([^":#]*)(?:#([^"]*))?"`)

// testBookLinks follows all links of the book's pages, also those to steps in the lab.
func testBookLinks(t *testing.T, dir string) {
	pages, links := map[string]string{}, 0
	err := fs.WalkDir(os.DirFS(dir), "book", func(file string, _ fs.DirEntry, err error) error {
		if err == nil && path.Ext(file) == ".html" {
			content, err := os.ReadFile(filepath.Join(dir, file))
			pages[file] = string(content)
			return err
		}
		return err
	})
	for file, text := range pages {
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			links++
			target := path.Join(path.Dir(file), cmp.Or(m[1], path.Base(file)))
			if _, err := os.Stat(filepath.Join(dir, target)); err != nil {
				t.Errorf("%s: %v", file, err)
			} else if target == "." && m[2] != "" && !strings.HasPrefix(m[2], "s=") {
				var run lab.Run
				name, rest, _ := strings.Cut(m[2], "/")
				readJSON(t, filepath.Join(dir, "runs", name+".json"), &run)
				if step, _ := strconv.Atoi(strings.Split(rest, "/")[0]); step >= len(run.Steps) {
					t.Errorf("%s: the run %s has no step %d", file, name, step)
				}
			} else if target != "." && m[2] != "" && !strings.Contains(pages[target], ` id="`+m[2]+`"`) {
				t.Errorf("%s: %s has no anchor #%s", file, target, m[2])
			}
		}
	}
	if err != nil || links < 500 {
		t.Errorf("found %d links: %v", links, err)
	}
}

// testBookInBrowser reads the book from the first page to the last, and follows a figure
// into the lab.
func testBookInBrowser(t *testing.T, dir string) {
	level.Night(t)
	server := httptest.NewServer(http.StripPrefix("/site", http.FileServer(http.Dir(dir))))
	t.Cleanup(server.Close)
	page := browser.Open(t, server.URL+"/site/book/")
	var read []string
	contents := browser.Evaluate[[]string](page, "[...document.querySelectorAll('#chapters a')].map(a => a.href)")
	for _, address := range append(contents, server.URL+"/site/book/") {
		page.Do(chromedp.Navigate(address))
		page.WaitFor("document.body.dataset.ready")
		name := strings.TrimSuffix(path.Base(address), ".html")
		read = append(read, name)
		for _, fault := range browser.Evaluate[[]string](page, illegibleTexts) {
			t.Errorf("%s: in a figure, %s", name, fault)
		}
		if !browser.Evaluate[bool](page, "Promise.all([...document.images].map(i => i.decode())).then(() => true, () => false)") {
			t.Errorf("%s: a drawing does not load", name)
		}
		if n := browser.Evaluate[int](page, closedFolds); n > 0 {
			t.Errorf("%s: %d folds cannot be opened", name, n)
		}
		browser.Evaluate[bool](page, "document.querySelectorAll('details').forEach(d => d.open = true), true")
		for _, width := range []int64{390, 1280} {
			page.Show(width, (width == 390) == (len(read)%2 == 0))
			page.WaitFor(fmt.Sprintf("innerWidth === %d", width))
			if browser.Evaluate[bool](page, "document.documentElement.scrollWidth > innerWidth") {
				t.Errorf("%s scrolls sideways at %d px", name, width)
			}
			if browser.Evaluate[bool](page, "[...document.querySelectorAll('.code:has(.keyword)')].some(c => c.scrollWidth > c.clientWidth)") {
				t.Errorf("%s: Go code is cut off at %d px", name, width)
			}
			if flag.Lookup("test.artifacts").Value.String() == "true" { // they take most of the time
				page.Screenshot(fmt.Sprintf("%s-%d", name, width))
			}
		}
		page.CheckAccessibility(name) // in the dark theme on every other page
		if name == "05-safety" {
			moveFigure8(t, page)
			openFold(t, page)
		}
		if browser.Evaluate[bool](page, "[...document.querySelectorAll('main > p')].some(p => p.textContent.startsWith('Next: '))") {
			t.Errorf("%s has two links to the next page", name)
		}
	}
	pages, _ := fs.Glob(os.DirFS("../../docs/book"), "[^.]*.md")
	for _, file := range pages {
		if file != "README.md" && !slices.Contains(read, strings.TrimSuffix(file, ".md")) {
			t.Errorf("the contents list %q, and miss %s", read, file)
		}
	}
	// The figures get their buttons, and the drawings their size, after the browser has found the anchor.
	page.Do(chromedp.Navigate(server.URL + "/site/book/whole.html#05-safety/the-argument"))
	page.WaitFor("document.body.dataset.ready && [...document.images].every(i => i.complete)")
	page.WaitFor("Math.abs(document.getElementById('05-safety/the-argument').getBoundingClientRect().top) < 50")
	followName(t, page, server.URL+"/site/book/")
	for _, file := range []string{"raft/core.go", "README.md"} {
		page.Do(chromedp.Navigate(server.URL + "/site/book/files/" + file + ".html"))
		page.CheckAccessibility(file)
	}
	page.Do(chromedp.Navigate(server.URL + "/site/book/05-safety.html"))
	page.Do(chromedp.Navigate(browser.Evaluate[string](page, figure8+".querySelector('figcaption a:last-of-type').href")))
	page.WaitFor("document.querySelector('#heading.bad') && document.getElementById('count').textContent === '40 of 40'")
}

// followName clicks from an excerpt to a definition, on to a rule's passage, and back to the rule's line.
func followName(t *testing.T, page *browser.Page, book string) {
	for _, width := range []int64{390, 1280} {
		page.Show(width, width == 390)
		address := book + "11-core.html"
		for i, step := range []struct{ shows, click string }{
			{"", "handleRequestVote"},
			{"func (c *Core) handleRequestVote(", ":vote.once"},
			{"In the code", "vote.once"},
			{"c.votedFor == None", "None"},
		} {
			page.Do(chromedp.Navigate(address))
			page.WaitFor("document.body.dataset.ready")
			if i > 0 {
				const target = "document.querySelector(':target').closest('code > span, p')"
				page.WaitFor("(box => box.top >= 0 && box.bottom <= innerHeight)(" + target + ".getBoundingClientRect())")
				if got := browser.Evaluate[string](page, target+".textContent"); !strings.Contains(got, step.shows) {
					t.Errorf("%s shows %q, want %q", address, got, step.shows)
				}
			}
			address = browser.Evaluate[string](page, fmt.Sprintf("[...document.querySelectorAll('.code a, .rules a')].find(a => a.text.endsWith(%q)).href", step.click))
		}
		page.CheckAccessibility("a marked line")
	}
}

// illegibleTexts lists the texts of figures that are cut off, or that overlap.
const illegibleTexts = `[...document.querySelectorAll('figure svg')].flatMap(svg => {
	const texts = [...svg.querySelectorAll('text')].map(text => ({words: text.textContent, box: text.getBBox()}))
	const {width, height} = svg.viewBox.baseVal
	const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && Math.abs(a.y - b.y) < 11
	return texts.flatMap(({words, box}, i) => [
		...box.x < 0 || box.x + box.width > width || box.y + box.height > height ? [words + ' is cut off'] : [],
		...texts.slice(0, i).filter(other => overlap(box, other.box)).map(other => words + ' overlaps ' + other.words),
	])
})`

// figure8 finds Figure 8 without the rule.
const figure8 = `document.querySelector('figure:has(a[href$="/figure-8"])')`

// moveFigure8 uses a figure with the keyboard.
func moveFigure8(t *testing.T, page *browser.Page) {
	expect := func(failure bool, link string) {
		t.Helper()
		shown := browser.Evaluate[string](page, "[..."+figure8+".querySelectorAll('g:not(.later)')].map(g => g.textContent).join()")
		if !strings.Contains(shown, "(c) n1") || strings.Contains(shown, "(d) n1") != failure {
			t.Errorf("the figure shows %q; want (c), and (d): %t", strings.Fields(shown), failure)
		}
		if got := browser.Evaluate[string](page, figure8+".querySelector('figcaption a:last-of-type').href"); !strings.HasSuffix(got, link) {
			t.Errorf("the figure leads to %s, want %s", got, link)
		}
	}
	if !browser.Evaluate[bool](page, "document.querySelector('pre .keyword').textContent === 'func'") {
		t.Error("the code is not highlighted")
	}
	expect(true, "/site/#07-figure-8/40/figure-8")
	browser.Evaluate[bool](page, figure8+".querySelector('.forward').focus(), true")
	page.Press(kb.Enter)
	expect(false, "/site/#07-figure-8/36/figure-8")
	page.Press(kb.ArrowRight)
	expect(true, "/site/#07-figure-8/40/figure-8")
	page.Press(kb.ArrowLeft)
	expect(false, "/site/#07-figure-8/36/figure-8")
	browser.Evaluate[bool](page, figure8+`.querySelector('.forward')
		.dispatchEvent(new MouseEvent('click', {detail: 2, bubbles: true}))`) // the second of two quick clicks
	expect(true, "/site/#07-figure-8/40/figure-8")
}

// closedFolds counts the comments of folds that are plain text.
const closedFolds = `[...document.querySelectorAll('p:has(> a > code) + .code pre .comment')]
	.filter(comment => /^\/\/ \.\.\.( chapter|$)/.test(comment.textContent)).length`

// openFold closes and opens the fold of Core.maybeCommit with the keyboard.
func openFold(t *testing.T, page *browser.Page) {
	const fold = `document.querySelector('[id="Core.maybeCommit"]').closest('.code').querySelector('details')`
	browser.Evaluate[bool](page, fold+".querySelector('summary').focus(), true")
	for _, open := range []bool{false, true} {
		page.Press(kb.Enter)
		text := browser.Evaluate[string](page, fold+".innerText")
		if strings.Contains(text, "c.configurationCommitted(") != open || strings.Contains(text, "chapter 10 (Membership changes)") != open {
			t.Errorf("the fold shows %q; want its lines and its chapter: %t", text, open)
		}
	}
	if link := browser.Evaluate[string](page, fold+".querySelector('p a').href"); !strings.HasSuffix(link, "/site/book/10-membership.html") {
		t.Errorf("the fold leads to %s, want chapter 10", link)
	}
}
