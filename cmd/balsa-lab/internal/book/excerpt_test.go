package book

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"balsa/raft/platform"
)

const root = "../../../.."

var update = flag.Bool("update", false, "write the excerpts in docs/book")

func TestQuotedFunctionsAreThoseOfTheSource(t *testing.T) {
	repository := os.DirFS(root)
	pages, err := fs.Glob(repository, folder+"[^.]*.md")
	if err != nil || len(pages) < 12 {
		t.Fatalf("the book has the pages %q: %v", pages, err)
	}
	for _, file := range pages {
		content, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		old := string(platform.PlainText(content))
		if quoted, directives := len(quotation.FindAllString(old, -1)), strings.Count(old, "<!-- code"); quoted != directives {
			t.Errorf("%s: only %d of %d directives have the form <!-- code: FILE [NAME] [part=NAME..NAME] [fold=NAME,...] -->", file, quoted, directives)
		}
		page := quotation.ReplaceAllStringFunc(old, func(match string) string {
			m := quotation.FindStringSubmatch(match)
			q, err := quote(repository, m)
			if err != nil {
				t.Fatalf("%s: %s: %v", file, m[2], err)
			}
			caption := fmt.Sprintf("[`%s`](../../%s) in %[2]s", m[3], m[2])
			switch {
			case m[3] == "":
				caption = fmt.Sprintf("[`%s`](../../%[1]s)", m[2])
			case m[4] != "":
				caption += ", in part"
			case m[5] != "":
				caption += ", shortened"
			}
			current := fmt.Sprintf("%s%s:\n```go\n%s\n```\n", m[1], caption, q.code)
			if current != match && !*update {
				t.Errorf("%s: the excerpt of %s is out of date: run go generate ./docs, and check the text around it", file, cmp.Or(m[3], m[2]))
			}
			return current
		})
		if *update && page != old {
			if err := os.WriteFile(filepath.Join(root, file), []byte(page), 0o644); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestExcerptFoldsStatements(t *testing.T) {
	const source = `package p

// f is documented.
func (c *core) f() {
	first()
	// A comment belongs to its statement.
	if full {
		return
	}
	leave() // room.go
	switch {
	case full:
		inside()
	case empty:
		trace()
		fuller()
	}
}
`
	const want = `func (c *core) f() {
	first()
	// ...
	switch {
	// ...
	case empty:
		// ...
		fuller()
	}
}`
	if got, err := excerpt(source, "core.f", "", []string{"full", "room", "trace"}); got.code != want || err != nil {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got.code, want)
	}
	if _, err := excerpt(source, "core.f", "", []string{"missing"}); err == nil {
		t.Error("a name that matches nothing is accepted")
	}
}

func TestExcerptNamesChaptersAndOmitsTracing(t *testing.T) {
	const source = `package p

type core struct {
	id int
	// A comment belongs to its field.
	round int

	room int
	now  int
}

func (c *core) f() {
	c.trace(began)
	if c.leads() {
		c.nextRound()
	}
	if c.full() {
		c.trace(full)
	}
}
`
	for _, test := range []struct{ name, fold, want string }{
		{"core", "room:11 round:6", "type core struct {\n\tid int\n\t// ... chapters 6, 11\n\tnow int\n}"},
		{"core.f", "nextRound:6", "func (c *core) f() {\n\t// ... chapter 6\n\tif c.full() {\n\t\tc.trace(full)\n\t}\n}"},
	} {
		if got, err := excerpt(source, test.name, "", strings.Fields(test.fold)); got.code != test.want || err != nil {
			t.Errorf("got %v and\n%s\nwant\n%s", err, got.code, test.want)
		}
	}
	want := []fold{{"\t// A comment belongs to its field.\n\tround int\n\n\troom int\n", 5, []int{6, 11}}}
	if got, _ := excerpt(source, "core", "", []string{"room:11", "round:6"}); !reflect.DeepEqual(got.folds, want) {
		t.Errorf("the folds are %+v, want %+v", got.folds, want)
	}
	if _, err := excerpt(source, "core", "", []string{"room:later"}); err == nil {
		t.Error("a chapter that is no number is accepted")
	}
}

func TestExcerptShowsPartOfFunction(t *testing.T) {
	const source = `package p

func f() {
	before()
	if leads {
		count()
		later()
	}
	commit()
	after()
}
`
	got, err := excerpt(source, "f", "count..commit", []string{"later:6"})
	if want := "if leads {\n\tcount()\n\t// ... chapter 6\n}\ncommit()"; got.code != want || err != nil {
		t.Errorf("got %v and\n%s\nwant\n%s", err, got.code, want)
	}
	if want := []fold{{"\tlater()\n", 7, []int{6}}}; !reflect.DeepEqual(got.folds, want) {
		t.Errorf("the folds are %+v, want %+v", got.folds, want)
	}
	if got, err := excerpt(source, "f", "commit", nil); got.code != "commit()" || err != nil {
		t.Errorf("got %v and %q, want the one statement", err, got.code)
	}
	for _, part := range []string{"missing", "commit..count"} {
		if _, err := excerpt(source, "f", part, nil); err == nil {
			t.Errorf("the part %s is accepted", part)
		}
	}
}

// A reader may edit the source. An excerpt that no longer fits it must not open the wrong lines.
func TestFoldsOpenOnlyIfExcerptIsCurrent(t *testing.T) {
	const chapter = "<!-- code: p.go f fold=later:6 -->\n[`f`](../../p.go):\n```go\nfunc f() {\n\tnow()\n\t// ... chapter 6\n}\n```\n"
	for call, opens := range map[string]bool{"now()": true, "edited()": false} {
		repository := fstest.MapFS{
			"p.go":                 {Data: []byte("package p\n\nfunc f() {\n\t" + call + "\n\tlater(a < b)\n}\n")},
			folder + "06-reads.md": {Data: []byte("# 6. Reads\n")},
			contents:               {Data: []byte(chapter)},
			addressFile:            {Data: []byte("http://127.0.0.1:2014/\n")},
		}
		body, err := Text(repository, "README.md")
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{"<details", "later(a &lt; b)", `<a href="../book/06-reads.html">chapter 6 (Reads)</a>`} {
			if strings.Contains(body, text) != opens {
				t.Errorf("with %s in the source, the page should contain %s: %t\n%s", call, text, opens, body)
			}
		}
	}
}
