package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// course is a student who uses "balsa exercise" and the lab.
type course struct {
	*testing.T
	program, dir string
}

func newCourse(t *testing.T) course {
	c := course{t, filepath.Join(t.TempDir(), "exercise.exe"), t.TempDir()}
	if _, err := goCommand(t.Context(), nil, "build", "-buildvcs=false", "-o", c.program, "../balsa-exercise"); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c course) exercise(arguments ...string) []byte {
	command := exec.Command(c.program, append(arguments, "--dir", c.dir)...)
	command.Dir, command.Stderr = "../..", os.Stderr
	out, _ := command.Output() // a failed check is expected
	return out
}

// check returns the failure of an exercise: its summary, and the part of its link from "#" on.
func (c course) check(name string, flags ...string) (summary, link string) {
	var r struct {
		Failure struct{ Summary, Link string }
	}
	if out := c.exercise(append([]string{"check", name, "--json"}, flags...)...); json.Unmarshal(out, &r) != nil {
		c.Fatalf("check %s: %s", name, out)
	}
	_, link, _ = strings.Cut(r.Failure.Link, "#")
	return r.Failure.Summary, "/#" + link
}

func (c course) edit(file string, change func(string) string) {
	file = filepath.Join(c.dir, file)
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.WriteFile(file, []byte(change(string(text))), 0o644)
	}
	if err != nil {
		c.Fatal(err)
	}
}

// lab returns the address of a lab with the code of an exercise.
func (c course) lab(name string) string {
	dir := c.TempDir()
	a, err := buildAttempt(c.Context(), dir, filepath.Join(c.dir, name))
	if err != nil {
		c.Fatal(err)
	}
	server := httptest.NewServer(a.rebuilding(c.Context(), http.FileServer(http.Dir(dir))))
	c.Cleanup(server.Close)
	return server.URL
}

// A student goes from the empty skeleton to a failure at a line of their own file, twice.
func TestStudentSeesMistakeInBrowser(t *testing.T) {
	level.Night(t)
	c := newCourse(t)
	c.exercise("start", "your-raft")
	if summary, _ := c.check("your-raft"); !strings.HasPrefix(summary, "Begin with ElectionTimeout") {
		t.Errorf("the skeleton gets %q", summary)
	}
	solution, err := os.ReadFile("../internal/course/judge/testdata/figure2/server.go")
	if err != nil {
		t.Fatal(err)
	}
	write := func(mistake string) (link string) {
		c.edit("your-raft/server.go", func(string) string {
			return strings.Replace(string(solution), "Mistake string", fmt.Sprintf("Mistake = %q", mistake), 1)
		})
		_, link = c.check("your-raft", "--seeds", "1")
		return link
	}

	link := write("own-vote-not-counted")
	address := c.lab("your-raft")
	page := browser.Open(t, address+link)
	expectText(page, "#heading.bad", "n1 has 2 of 3 votes, and does not lead.")
	expectText(page, "#text", "Its own vote counts.")
	expectText(page, "#source h2", "your-raft/server.go")
	page.Screenshot("no-leader")

	link = write("figure-8") // while the lab runs
	// The build may take longer than the page is given.
	if response, err := http.Head(address + "/lab.wasm"); err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("the simulator after an edit: %v, %v", response, err)
	}
	page.Do(chromedp.Navigate("about:blank"), chromedp.Navigate(address+link))
	expectText(page, "#source .hit", `Mistake == "figure-8"`) // the step and the line that the check has named
	page.Screenshot("figure-8-mistake")
	page.Press(kb.End)
	expectText(page, "#heading.bad", "Leaders have all committed entries")
	expectText(page, "#text", "which the leader of term 4 has committed")
	page.Screenshot("figure-8")
	browser.Evaluate[bool](page, "document.querySelector('#guarantees .bad button:last-child').click(), true")
	expectText(page, "#source .hit", `Mistake == "figure-8"`)
	page.Screenshot("figure-8-cause")
	if browser.Evaluate[bool](page, "!!document.querySelector('#source input')") {
		t.Error("the page offers to switch a rule off")
	}
	page.Press(kb.End)
	expectText(page, "#heading.bad", "all committed entries")
	if choices := browser.Evaluate[int](page, "document.querySelectorAll('#next [data-action^=deliver]').length"); choices > 2 {
		t.Errorf("%d messages are in flight, want only those of the last step", choices)
	}

	page.Do(chromedp.Navigate(address + "/")) // the lab, not chapter 0
	expectText(page, "#title", "Lesson 1")
	page.Do(chromedp.Navigate(address + introAddress + "#99"))
	expectText(page, "#sentence", "without --exercise")
}

// The lab shows a reader's wrong repair, even if it breaks only liveness.
func TestAttemptIsShownInBrowser(t *testing.T) {
	level.Night(t)
	c := newCourse(t)
	c.exercise("start", "vote.once")
	c.edit("vote.once/raft/election.go", func(text string) string { return strings.Replace(text, "c.leader == None", "c.id == 99", 1) })
	_, link := c.check("vote.once")
	page := browser.Open(t, c.lab("vote.once")+link)
	expectText(page, "#heading.bad", "The cluster does not work normally")
	page.Screenshot("end")
	for range 60 {
		if browser.Evaluate[bool](page, "document.getElementById('source').textContent.includes('c.id == 99')") {
			page.Screenshot("line")
			return
		}
		page.Press(kb.ArrowLeft)
		page.WaitFor("!document.body.classList.contains('busy')")
	}
	t.Error("no step shows the reader's line")
}

// The lab replays the answers of a server in Python, also for steps that the check has not taken.
func TestPythonIsShownInBrowser(t *testing.T) {
	level.Night(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	c := newCourse(t)
	c.exercise("start", "your-raft", "--language", "python")
	solution, err := os.ReadFile("../balsa-exercise/testdata/python/server.py")
	if err != nil {
		t.Fatal(err)
	}
	c.edit("your-raft/server.py", func(string) string {
		return strings.Replace(string(solution), "not self.majority(len(self.votes))", "len(self.votes) <= len(s.peers)", 1)
	})
	_, link := c.check("your-raft", "--seeds", "1")
	page := browser.Open(t, c.lab("your-raft")+link)
	expectText(page, "#heading.bad", "n1 has 2 of 3 votes, and does not lead.")
	expectText(page, "#source h2", "vote_reply in your-raft/server.py")
	expectText(page, "#source .values", "2 <= 2 is true")
	page.Screenshot("python")
	browser.Evaluate[bool](page, "document.querySelector('#next [data-action^=timeout]').click(), true")
	expectText(page, "#source h2", "election_timeout in your-raft/server.py")
}
