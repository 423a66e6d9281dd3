package book

import (
	"go/ast"
	"go/importer"
	"go/types"
	"html"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

	"balsa/linearizability_test/level"
	"balsa/raft/platform"
)

var renderOnce = sync.OnceValues(func() (map[string][]byte, error) { return Render(os.DirFS(root)) })

func realSite(t *testing.T) map[string][]byte {
	t.Helper()
	site, err := renderOnce()
	if err != nil {
		t.Fatal(err)
	}
	return site
}

// tag is in two parts, so that the table of rules does not take this file for an implementation.
const tag = "rule" + ":vote.once"

func bookWithSource() fstest.MapFS {
	repository := maps.Clone(smallBook)
	for file, text := range map[string]string{
		"go.mod":  "module example.com/m\n",
		rulesFile: "| Rule | Source | Code |\n|---|---|---|\n| `vote.once` | §5.2 | [`raft/a.go`](../../raft/a.go) |\n",
		folder + "02-two.md": "# 2. Two\n\n<!-- explains: vote.once -->\nVote once: [rules](../design/rules.md), [`vote`](../../raft/a.go).\n\n" +
			"```go\n// A comment.\ntype example int\n```\n\n" +
			"<!-- code: raft/a.go Core.vote part=log.size..Sort fold=Sort -->\n[`Core.vote`](../../raft/a.go):\n```go\nc.log.size(c.size()) // " + tag + " §5.2\n// ...\n```\n",
		"raft/a.go": `package raft

import ("slices"; "example.com/m/kv")

// vote <b>votes</b>: see b.go, gone.go, testdata/solution.go, testdata/scripts/election and [Core.size].
func (c *Core) vote() {
	c.log.size(c.size()) // ` + tag + ` §5.2
	slices.Sort(kv.List)
}
`,
		"raft/b.go":                 "package raft\ntype Core struct{ log log }\ntype log int\nfunc (log) size(int) {}\nfunc (Core) size() int\n",
		"raft/unfinished.go":        "package raft\nfunc {`a\nb",
		"raft/testdata/solution.go": "package solution\n",
		"kv/kv.go":                  "package kv\nimport _ \"example.com/m/raft\"\nvar List []int\n",
	} {
		repository[file] = &fstest.MapFile{Data: []byte(text)}
	}
	return repository
}

func TestSourceHasLinks(t *testing.T) {
	windows := bookWithSource()
	for name, file := range windows {
		windows[name] = &fstest.MapFile{Data: []byte("\ufeff" + strings.ReplaceAll(string(file.Data), "\n", "\r\n"))}
	}
	for _, repository := range []fs.FS{bookWithSource(), windows} {
		site, err := Render(repository)
		if err != nil {
			t.Fatal(err)
		}
		for file, parts := range map[string][]string{
			"raft/a.go": {
				`<span id="L6"><a tabindex="-1" href="#L6">6</a><span id="Core.vote">`, `href="#L6">c</a>`,
				`<a href="b.go.html#L2">log</a>.<a href="b.go.html#L4">size</a>(`, `<a href="b.go.html#L5">size</a>()`,
				`slices.<a href="https://pkg.go.dev/slices#Sort">Sort</a>`, `book/files/kv/kv.go.html#L3">List</a>`,
				`&lt;b&gt;votes&lt;/b&gt;: see <a href="b.go.html">b.go</a>, gone.go, testdata/solution.go, <a href="../../../#election">`,
				`[<a href="b.go.html#L5">Core.size</a>]`, `<a id="rule-vote.once" href="../../../book/02-two.html#rule-vote.once">`,
			},
			"raft/unfinished.go": {`3</a><span class="literal">b</span>`},
			rulesFile:            {`<tr id="rule-vote.once">`, `a.go.html#rule-vote.once">`},
			folder + "02-two.md": {
				`<a id="rule-vote.once" href="../book/files/raft/a.go.html#rule-vote.once">`, `a.go.html#L6"><code>vote`, ` id="example"`,
				`b.go.html#L4">size</a>(c.<a href="../book/files/raft/b.go.html#L5">size</a>`, `kv.go.html#L3">List</a>`,
			},
		} {
			for _, part := range parts {
				if page := string(site[address(file)]); !strings.Contains(page, part) {
					t.Errorf("%s lacks %s:\n%s", file, part, page)
				}
			}
		}
	}
}

func TestEveryFileOfCoreAndSmallServerHasItsPage(t *testing.T) {
	markup := regexp.MustCompile(`<a tabindex="-1" href="#L\d+">\d+</a>|<[^>]*>`)
	links, mention := regexp.MustCompile(`<a .*?</a>`), regexp.MustCompile(`[\w/]+\.(go|md)\b|rule:\w+`)
	for _, dir := range completeFolders {
		files, _ := fs.Glob(os.DirFS(root), dir+"/[^.]*.go")
		if len(files) < 10 {
			t.Fatalf("%s has the files %q", dir, files)
		}
		for _, file := range slices.DeleteFunc(files, isTest) {
			text, err := platform.ReadText(path.Join(root, file))
			_, code, _ := strings.Cut(string(realSite(t)[address(file)]), "<pre>")
			code, _, _ = strings.Cut(code, "</pre>")
			if err != nil || html.UnescapeString(markup.ReplaceAllString(code, "")) != string(text) {
				t.Errorf("the page of %s does not have the file's text (%v)", file, err)
			}
			if dead := mention.FindAllString(links.ReplaceAllString(code, ""), -1); dead != nil {
				t.Errorf("%s mentions %q, which lead nowhere", file, dead)
			}
		}
	}
}

func TestEveryRuleOfCoreHasOnePassage(t *testing.T) {
	rules := findRules(os.DirFS(root))
	if len(rules) < 80 {
		t.Fatalf("found %d rules", len(rules))
	}
	whole := string(realSite(t)[address(wholeFile)])
	for name, r := range rules {
		switch {
		case r.code == "":
			t.Errorf("%s explains the unknown rule %s", r.passage, name)
		case r.passage == rulesFile && path.Dir(r.code) == "raft":
			t.Errorf("write <!-- explains: %s --> above the paragraph that explains this rule", name)
		case strings.Count(whole, "/"+ruleAnchor(name)+`" href=`) > 1:
			t.Errorf("several passages claim to explain %s", name)
		}
	}
}

func TestRulesOfOneFileRaftLeadToFirstSixChapters(t *testing.T) {
	page := string(realSite(t)[address(folder+"one-file.md")])
	_, code, _ := strings.Cut(page, "<pre>")
	linked := regexp.MustCompile(`<a href="../book/0[1-6]-[^"]*#rule-[^"]*">rule:`).FindAllString(code, -1)
	if all := strings.Count(code, "rule:"); all < 25 || len(linked) != all {
		t.Errorf("only %d of %d tags lead to a passage in chapters 1 to 6", len(linked), all)
	}
}

func TestEachChapterHasOneNextChapter(t *testing.T) {
	chapters, _ := fs.Glob(os.DirFS("../../../../"+folder), "[0-9][0-9]-*.md")
	want := map[string]string{}
	for i, next := range chapters[1:] {
		want[address(folder+chapters[i])] = path.Base(address(folder + next))
	}
	nextLink := regexp.MustCompile(`<a rel="next" href="([^"]*)"`)
	for file, content := range realSite(t) {
		got := ""
		for _, m := range nextLink.FindAllSubmatch(content, -1) {
			got += path.Base(string(m[1]))
		}
		if got != want[file] {
			t.Errorf("%s is followed by %q, want %q", file, got, want[file])
		}
	}
	if page := string(realSite(t)[address(folder+"12-small-server.md")]); !strings.Contains(page, "Figure 12.2") {
		t.Error("the figures of chapter 12 do not have its number")
	}
}

// A function that is renamed or moved would otherwise leave a link to the top of its old file.
func TestNamesInBookLeadToTheirLines(t *testing.T) {
	withoutLine := regexp.MustCompile(`href="([^"]*\.go)\.html"><code>([\w.]+)</code>`)
	for _, m := range withoutLine.FindAllStringSubmatch(string(realSite(t)[address(wholeFile)]), -1) {
		if !strings.Contains(m[1], "/"+m[2]) {
			t.Errorf("%s does not define %s, or the name needs its type", m[1], m[2])
		}
	}
}

// The site resolves names without loading libraries. A full type check must find the same definitions.
func TestNamesLeadWhereCompilerSays(t *testing.T) {
	level.CI(t)
	d := newDefinitions(os.DirFS(root))
	compiled := importer.ForCompiler(d.set, "gc", func(importPath string) (io.ReadCloser, error) {
		file, err := exec.Command("go", "list", "-export", "-f", "{{.Export}}", importPath).Output()
		if err != nil {
			return nil, err
		}
		return os.Open(strings.TrimSpace(string(file)))
	})
	for _, dir := range completeFolders {
		files, info := d.parse(dir), &types.Info{Uses: map[*ast.Ident]types.Object{}}
		if _, err := (&types.Config{Importer: compiled}).Check(d.module+"/"+dir, d.set, files, info); err != nil || len(info.Uses) < 1000 {
			t.Fatalf("%s uses %d names: %v", dir, len(info.Uses), err)
		}
		for name, object := range info.Uses {
			want, at := d.locate(object), d.set.Position(name.Pos())
			if want.file == "" || !strings.HasPrefix(object.Pkg().Path(), d.module+"/") {
				continue
			}
			if !slices.ContainsFunc(d.of(at.Filename).names[at.Line], func(got definition) bool {
				return got.line == want.line && strings.HasSuffix(want.file, got.file)
			}) {
				t.Errorf("%s: %s does not lead to %s:%d", at, name, want.file, want.line)
			}
		}
	}
}
