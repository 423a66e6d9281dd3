package book

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"balsa/raft/platform"
)

// linkToRun matches a link to the lab at any address, and the name of its run.
var linkToRun = regexp.MustCompile(`\]\(https?://[^\s#()]*/#([\w-]+)`)

// The generators of figures and pages use the address themselves. This test is for the links
// that an author has written.
func TestLinksToRunsHaveTheSiteAddress(t *testing.T) {
	repository := os.DirFS(root)
	site, err := SiteAddress(repository)
	if err != nil {
		t.Fatal(err)
	}
	guides, _ := fs.Glob(repository, "docs/*/[^.]*.md")
	links := 0
	for _, file := range slices.Concat([]string{"README.md", "CONTRIBUTING.md", "docs/README.md"}, guides) {
		content, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		old := string(platform.PlainText(content))
		text := linkToRun.ReplaceAllStringFunc(old, func(link string) string {
			name := linkToRun.FindStringSubmatch(link)[1]
			for _, dir := range runFolders {
				if _, err := fs.Stat(repository, path.Join(dir, name)); err == nil {
					links++
					return "](" + site + "#" + name
				}
			}
			return link
		})
		if text != old && (!*update || os.WriteFile(filepath.Join(root, file), []byte(text), 0o644) != nil) {
			t.Errorf("%s has links to the lab that do not begin with %s: run go generate ./docs", file, site)
		}
	}
	if links < 30 {
		t.Errorf("found only %d links to runs", links)
	}
}

func TestSiteAddress(t *testing.T) {
	for content, want := range map[string]string{
		"https://example.com/balsa/\n":         "https://example.com/balsa/",
		"\ufeff https://example.com/balsa\r\n": "https://example.com/balsa/",
		"":                                     "",
		"example.com/balsa/":                   "",
		"https://example.com/#lab":             "",
		"http://a.example/\nhttp://b.example/": "",
	} {
		got, err := SiteAddress(fstest.MapFS{addressFile: {Data: []byte(content)}})
		if got != want || (err == nil) != (want != "") || err != nil && !strings.Contains(err.Error(), addressFile) {
			t.Errorf("the address in %q is %q (%v), want %q", content, got, err, want)
		}
	}
}
