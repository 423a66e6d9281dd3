package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
)

// A student goes from a finished Raft to a mistake with a snapshot, at a line of their own file.
func TestStoreIsShownInBrowser(t *testing.T) {
	level.Night(t)
	c := newCourse(t)
	solution := func(name string) string {
		text, err := os.ReadFile(filepath.Join("../internal/course/judge/testdata/figure2", name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	c.exercise("start", "your-raft")
	c.edit("your-raft/server.go", func(string) string { return solution("server.go") })
	if summary, _ := c.check("your-raft", "--seeds", "1"); summary != "" {
		t.Fatalf("the server gets %q", summary)
	}
	c.exercise("start", "your-store")
	if summary, _ := c.check("your-store"); !strings.HasPrefix(summary, "Begin with Request") {
		t.Errorf("the skeleton gets %q", summary)
	}
	c.edit("your-store/store.go", func(string) string { return solution("store.go") })
	c.edit("your-store/server.go", func(text string) string {
		return strings.Replace(text, "Mistake string", `Mistake = "stale-snapshot-restored"`, 1)
	})
	_, link := c.check("your-store", "--seeds", "1")
	page := browser.Open(t, c.lab("your-store")+link)
	expectText(page, "#heading.bad", `for the key "x"`)
	expectText(page, "#source h2", "your-store/store.go")
	expectText(page, "#source .hit", "s.Values = state.Values")
	page.Screenshot("stale-snapshot")
}

// The link opens at the faulty condition, which is not the last line of its step that has an effect.
func TestStoreInPythonIsShownInBrowser(t *testing.T) {
	level.Night(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	c := newCourse(t)
	if err := os.CopyFS(filepath.Join(c.dir, "your-store"), os.DirFS("../balsa-exercise/testdata/python")); err != nil {
		t.Fatal(err)
	}
	c.edit("your-store/store.py", func(text string) string { return strings.Replace(text, "c.serial <= serial", "c.serial == serial", 1) })
	_, link := c.check("your-store", "--seeds", "1")
	page := browser.Open(t, c.lab("your-store")+link)
	expectText(page, "#heading.bad", "a late copy")
	expectText(page, "#source .hit", "if c.serial == serial:")
	page.Screenshot("late-copy")
}
