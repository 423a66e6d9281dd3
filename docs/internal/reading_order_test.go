package docs_test

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestReadmeHasTheOnlyReadingOrder(t *testing.T) {
	second := regexp.MustCompile(`(?m)^// (# )?(Reading order|How to read it)`)
	for _, dir := range []string{
		"raft", "raft/logstore", "raft/internal/modelcheck", "raft/node", "raft/sim", "kv", "kv/history",
		"api", "api/client", "api/torture", "rpc", "gossip", "gossip/autopilot", "gossip/cluster",
	} {
		_, order, _ := strings.Cut(readText(t, filepath.Join("..", dir, "README.md")), "## Reading order")
		files, _ := filepath.Glob(filepath.Join("..", dir, "[^.]*.go"))
		for _, file := range files {
			name := filepath.Base(file)
			if !strings.HasSuffix(name, "_test.go") && !strings.Contains(order, "]("+name+")") {
				t.Errorf("the reading order in %s/README.md lacks %s", dir, name)
			}
			if second.MatchString(readText(t, file)) {
				t.Errorf("%s has a second reading order: move it to README.md", file)
			}
		}
	}
}

// contentsRow matches the link with which a row of the book's contents begins.
var contentsRow = regexp.MustCompile(`(?m)^\| (\[.+?\]\((.+?)\))`)

func TestEachChapterLinksToTheNext(t *testing.T) {
	contents, _, _ := strings.Cut(readText(t, "book/README.md"), "## For looking things up")
	rows := contentsRow.FindAllStringSubmatch(contents, -1)
	for i, next := range rows[1:] {
		page := path.Join("book", rows[i][2])
		text := strings.TrimSpace(readText(t, page))
		if path.Dir(page) == "book" { // the course's page goes on with material for instructors
			text = text[strings.LastIndex(text, "\n\n"):]
		}
		if !strings.Contains(text, next[2]+")") {
			t.Errorf("docs/%s does not lead to the next page of the contents: end it with the line\nNext: %s", page, next[1])
		}
	}
}

func TestReadmeAndBookHaveTheSameSteps(t *testing.T) {
	readme := regexp.MustCompile(`(?m)^(\d)\. \*\*(.+?)\.\*\*(.+)`).FindAllStringSubmatch(readText(t, "../README.md"), -1)
	book := strings.Split(readText(t, "book/README.md"), "\n## Step ")[1:]
	if len(readme) != len(book) || len(book) == 0 {
		t.Fatalf("the README has %d steps, and the book has %d", len(readme), len(book))
	}
	link := regexp.MustCompile(`\]\((.+?)\)`)
	for i, step := range readme {
		section, _, _ := strings.Cut(book[i], "\n## ")
		got := []string{step[1] + ": " + step[2]}
		for _, m := range link.FindAllStringSubmatch(step[3], -1) {
			got = append(got, m[1])
		}
		title, _, _ := strings.Cut(section, "\n")
		want := []string{title}
		for _, row := range contentsRow.FindAllStringSubmatch(section, -1) {
			want = append(want, path.Join("docs/book", row[2]))
		}
		if !slices.Equal(got, want[:min(len(got), len(want))]) { // the README may name only a step's first pages
			t.Errorf("the README has the step %q, but the book has %q", got, want)
		}
	}
}
