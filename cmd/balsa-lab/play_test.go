package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"balsa/cmd/internal/lab"
	"balsa/linearizability_test/browser"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// idle is true once the page has drawn a step, and the address names that step.
const idle = `document.body.dataset.ready && !document.body.classList.contains('busy') &&
	location.hash.split('/')[1] === document.getElementById('count').textContent.split(' of ')[0]`

// shown is what the page tells the reader about a step.
type shown struct{ Title, Above, Heading, Text, Offers, Count, Guarantees, Servers string }

func look(page *browser.Page) shown {
	page.WaitFor(idle)
	return browser.Evaluate[shown](page, `Object.fromEntries(
		['Title', 'Above', 'Heading', 'Text', 'Offers', 'Count', 'Guarantees', 'Servers']
			.map(name => [name, document.getElementById(name.toLowerCase()).textContent]))`)
}

// reload expects the same page after a reload.
func reload(t *testing.T, page *browser.Page) {
	t.Helper()
	before := look(page)
	page.Do(chromedp.Reload())
	if after := look(page); after != before {
		t.Errorf("a reload changes the page from\n%+v to\n%+v", before, after)
	}
}

// point clicks on the middle of a visible element with the mouse. Two clicks are a double click.
func point(page *browser.Page, selector string, clicks int) {
	at := browser.Evaluate[struct{ X, Y float64 }](page, fmt.Sprintf(`(element => {
		element.scrollIntoView({block: 'nearest'})
		const {x, y, width, height} = element.getBoundingClientRect()
		return {X: x + width / 2, Y: y + height / 2}
	})([...document.querySelectorAll(%q)].find(e => e.checkVisibility()))`, selector))
	for i := range clicks {
		page.Do(chromedp.MouseClickXY(at.X, at.Y, chromedp.ClickCount(i+1)))
		page.WaitFor("!document.body.classList.contains('busy')")
	}
	page.Do(chromedp.MouseEvent(chromedp.MouseMoved, 0, 0)) // over a button, it would select that button's message
}

// choose presses the button of an action, which may be behind "more …".
func choose(page *browser.Page, action string) {
	button := fmt.Sprintf("button[data-action=%q]", action)
	if browser.Evaluate[bool](page, fmt.Sprintf("!document.querySelector(%q)", "#next "+button)) {
		point(page, "#next [popovertarget]", 1)
	}
	point(page, button, 1)
}

// playChallenge solves a challenge with the buttons, with a reload in the middle and one at the end.
// Then it does the same with "Show the solution".
func playChallenge(t *testing.T, page *browser.Page, dir, name string) {
	t.Helper()
	var run lab.Run
	readJSON(t, filepath.Join(dir, "runs", name+".json"), &run)
	solution := run.Steps[run.Start+1:]
	expect := func(taken int) {
		t.Helper()
		state, text := "Challenge", run.Intro
		if taken == len(solution) {
			state, text = "Solved", solution[taken-1].Text
		}
		goal := fmt.Sprintf("%s: %s. %d step", state, run.Title, taken)
		got := look(page)
		if got.Title != run.Title || !strings.HasPrefix(got.Above, goal) || !strings.Contains(got.Text, text) {
			t.Fatalf("%s: want %q and %q, but the page shows %+v", name, goal, text, got)
		}
	}
	entries := browser.Evaluate[int](page, "history.length")
	expect(0)
	for i, step := range solution {
		choose(page, step.View.Step.Action)
		expect(i + 1)
		if i+1 == len(solution)/2 || i+1 == len(solution) {
			reload(t, page)
		}
	}
	if got := browser.Evaluate[int](page, "history.length"); got != entries {
		t.Errorf("%s: the moves have added %d entries to the history", name, got-entries)
	}
	if !browser.Evaluate[bool](page, "document.querySelector('#source input').disabled") {
		t.Errorf("%s: the reader can switch a rule off", name)
	}

	solved := look(page)
	openRun(page, "01-one-copy")
	browser.Evaluate[bool](page, "history.back(), true")
	expectText(page, "#title", run.Title)
	if got := look(page); got != solved {
		t.Errorf("%s: the browser's Back leads to %+v, want %+v", name, got, solved)
	}

	follow(page, fmt.Sprintf("%s/%d", name, run.Start), run.Start)
	point(page, "#offers button", 1)
	expect(1)
	point(page, "#offers button", 1) // continues the solution
	expect(2)
	page.Press(kb.Enter)
	expect(3)
	page.Press(kb.End)
	expect(len(solution))
	reload(t, page)
}

// branchFromLesson leaves a lesson, reloads, and returns. It does so without a mouse, and the focus
// must stay on a button that the reader can see.
func branchFromLesson(t *testing.T, page *browser.Page) {
	t.Helper()
	enter := func(selector, wantFocus string) {
		t.Helper()
		browser.Evaluate[bool](page, fmt.Sprintf("document.querySelector(%q).focus(), true", selector))
		page.Press(kb.Enter)
		page.WaitFor(idle)
		focused := fmt.Sprintf("(e => e.matches(%q) && e.checkVisibility())(document.activeElement)", wantFocus)
		if !browser.Evaluate[bool](page, focused) {
			t.Errorf("after Enter on %s, the focus is not on %s", selector, wantFocus)
		}
	}
	follow(page, "07-figure-8/30", 30)
	lesson := look(page)
	enter("#next [popovertarget]", "#next [popovertarget]")
	enter("#more [data-action^=timeout]", "#next [popovertarget]")
	enter("#next [data-action]", "#next button")
	if got := look(page); got.Title != "Your run from l"+lesson.Title[1:] || got.Count != "32 of 32" {
		t.Errorf("two moves after %+v, the page shows %+v", lesson, got)
	}
	reload(t, page)
	page.Press(kb.ArrowLeft + kb.ArrowLeft)
	if got := look(page); got.Heading != lesson.Heading || got.Text != lesson.Text {
		t.Errorf("before the branch, the page shows %+v, want the words of %+v", got, lesson)
	}
	enter("#offers button", "#offers button")
	enter("#details", "#details") // the reload has hidden them
	if got := look(page); got != lesson {
		t.Errorf("back in the lesson, the page shows %+v, want %+v", got, lesson)
	}

	follow(page, "07-figure-8/39/figure-8", 39)
	enter("#step", "#step") // is now disabled
	enter("#guarantees button", "#guarantees button, #timeline")
	enter("[popovertarget=runs]", "[popovertarget=runs]")
	enter("#runs a[href='#log-repair']", "[popovertarget=runs]")
	follow(page, "07-figure-8/36", 36)
	browser.Evaluate[bool](page, "document.querySelector('#source input').focus(), true")
	page.Press(" ")
	page.WaitFor("location.hash.endsWith('/figure-8') && document.activeElement.matches('#source input')")
}

// undoWithBack presses each button that replaces a run. The browser's Back must return to that run.
func undoWithBack(t *testing.T, page *browser.Page) {
	t.Helper()
	undo := func(replace func()) {
		t.Helper()
		before := look(page)
		if replace(); look(page) == before {
			t.Errorf("the button does nothing in %+v", before)
		}
		browser.Evaluate[bool](page, "history.back(), true")
		page.WaitFor(fmt.Sprintf("document.getElementById('heading').textContent === %q", before.Heading))
		if got := look(page); got != before {
			t.Errorf("Back leads to %+v, want %+v", got, before)
		}
	}
	lastOffer := func() { point(page, "#offers button:last-of-type", 1) }
	follow(page, "2-stale-read/5", 5)
	choose(page, "put n3 text=x=2")
	undo(lastOffer) // Show the solution
	for _, action := range []string{"deliver n3>n2 AppendEntries", "deliver n2>n3 AppendEntriesReply", "read n1"} {
		choose(page, action)
	}
	undo(lastOffer) // Next challenge
	page.Press(kb.ArrowLeft)
	undo(func() { choose(page, "crash n2") })

	follow(page, "log-repair/16", 16)
	undo(lastOffer)                                   // Next lesson
	undo(func() { point(page, "#offers button", 1) }) // See what breaks
	choose(page, "crash n2")
	undo(lastOffer) // Back to the lesson
	follow(page, "07-figure-8/36/figure-8", 36)
	undo(func() { point(page, "#source input", 1) })
	undo(func() { choose(page, "crash n2") })
}

// chooseOneEvent crashes n1 where the lesson does that and more in one go, and then lets its entry arrive.
func chooseOneEvent(t *testing.T, page *browser.Page) {
	t.Helper()
	follow(page, "01-one-copy/2", 2)
	choose(page, "crash n1")
	if got := look(page); !strings.HasPrefix(got.Count, "3 of ") {
		t.Fatalf("one choice leads from step 2 to %+v", got)
	}
	choose(page, "deliver n1>n2 AppendEntries")
	expectText(page, "#servers", "n2 follows n1 in term 2; its log has the terms 1 2 2;")
}

// playOnPhone expects a lesson's title and a challenge's choices in view, and the values that solve a challenge.
func playOnPhone(t *testing.T, page *browser.Page) {
	t.Helper()
	page.Do(chromedp.EmulateViewport(390, 664))
	for name, parts := range map[string]string{
		"07-figure-8": "#title", "2-stale-read": "#next button", "3-lost-entry": "#next button",
	} {
		openRun(page, name)
		page.WaitFor(fmt.Sprintf(`(scrollTo(0, 0), [...document.querySelectorAll(%q)].every(e => {
			const {x, y, width, height} = e.getBoundingClientRect()
			return e.contains(document.elementFromPoint(x + width / 2, y + height - 2))
		}))`, parts))
	}
	follow(page, "2-stale-read/9", 9)
	expectText(page, "#text", "read with x=1. But before the read began, a client had seen x=2")
	resize(page, 1280, false)
	got := browser.Evaluate[string](page, "document.getElementById('diagram').textContent")
	if strings.Count(got, "✓") != 2 {
		t.Errorf("want a check mark only for the two writes: %s", got)
	}
}

// doubleClick expects one step for each double click.
func doubleClick(t *testing.T, page *browser.Page) {
	t.Helper()
	follow(page, "figure-8/10", 10)
	for i, button := range []string{"#step", "#next [data-action]"} {
		point(page, button, 2)
		if got, want := look(page).Count, fmt.Sprintf("%d of ", 11+i); !strings.HasPrefix(got, want) {
			t.Errorf("after a double click on %s, the page shows step %s, want %s", button, got, want)
		}
	}
}

// followOldLink opens a link that release a4aba3ee wrote after a move in challenge 2.
func followOldLink(t *testing.T, page *browser.Page) {
	t.Helper()
	const link = "s=NcwxDoMwDAXQPafwAYrUkKlDDuMEq0QEGyWuCqiHryAwfcv_2QFzRaiRGEsSsOYrJQ_AMlD1DmZcuza_QFOcqrcw0XZE2" +
		"LoReTBRCgFlipqEuws9YSQsGgj1WrVfS5FZTpjx7Xtz3gFbs3yOAKVV_eqtqYoh5bSTiWfz4_7B7vaueXf7_g8/6/reads-without-quorum"
	browser.Evaluate[bool](page, fmt.Sprintf("location.hash = %q, true", link))
	expectText(page, "#count", "6 of 6")
	if got := look(page); got.Title != "Your run" || got.Above != "" {
		t.Errorf("a link of a4aba3ee opens as %+v", got)
	}
}

// failToLoad withholds one file at a time. The page says what to do, and keeps the link for the reload.
func failToLoad(t *testing.T, page *browser.Page, dir string) {
	t.Helper()
	var missing atomic.Value
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == missing.Load() {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Cache-Control", "no-store")
		http.FileServer(http.Dir(dir)).ServeHTTP(w, r)
	}))
	defer server.Close()
	page.Allow(server.URL)
	missing.Store("/index.json")
	page.Do(chromedp.Navigate(server.URL + "/#2-stale-read"))
	for _, next := range []string{"/runs/2-stale-read.json", "/worker.js", "/lab.wasm", ""} {
		expectText(page, "#words", `The lab does not load. Start "balsa lab" again`)
		missing.Store(next)
		page.Do(chromedp.Reload())
	}
	expectText(page, "#above", "Challenge: Make a client read")
}
