package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// details are the parts of the page that a lesson hides at first.
var details = []string{"source", "legend", "message", "next", "guarantees", "step", "why"}

// testCalm steps through the lessons with the details hidden, and then turns the details on.
func testCalm(t *testing.T, dir string) {
	level.Night(t)
	page := openLab(t, dir)
	lessons := browser.Evaluate[[]string](page, "fetch('index.json').then(r => r.json()).then(i => i.groups[0].runs.map(r => r.name))")
	page.Do(chromedp.EmulateViewport(390, 844))
	for _, name := range lessons {
		openRun(page, name)
		clickThrough(t, page)
	}
	page.Do(chromedp.EmulateViewport(1366, 768))
	openRun(page, "04-figure-7") // has the most servers
	clickThrough(t, page)
	answerWithKeyboard(t, page)
	showWhatMatters(t, page)

	page.Do(chromedp.Reload()) // forgets the answers
	page.WaitFor("document.body.dataset.ready")
	follow(page, "07-figure-8/35", 35)
	checkLegible(t, page, "calm question")
	click(page, "#details")
	expectDetails(t, page, details...)
	if browser.Evaluate[bool](page, `!!document.querySelector('#source :is(.lines, .rule), #timeline .future:not([title=""])')`) {
		t.Error("during a question, the page shows code, a rule or the next steps")
	}
	click(page, "#offers button")
	expectText(page, "#source .hit", "term != c.currentTerm")
	click(page, "#back")
	expectText(page, "#source .hit", "c.log.matches(")
	click(page, "#details")
	expectDetails(t, page)

	before := look(page)
	page.Press("1sw")
	if got := look(page); got != before {
		t.Errorf("keys press hidden buttons: the page changes from %+v to %+v", before, got)
	}
	click(page, "#details")
	page.Press("1") // leaves the lesson
	expectText(page, "#title", "Your run")
	expectDetails(t, page, details...)
	openRun(page, "2-stale-read")
	expectDetails(t, page, details...)
}

// click clicks on an element, and waits for the result.
func click(page *browser.Page, selector string) {
	browser.Evaluate[bool](page, fmt.Sprintf("document.querySelector(%q).click(), true", selector))
	page.WaitFor("!document.body.classList.contains('busy')")
}

// expectDetails checks which of the details are visible.
func expectDetails(t *testing.T, page *browser.Page, want ...string) {
	t.Helper()
	got := browser.Evaluate[[]string](page, fmt.Sprintf("%q.split(' ').filter(id => document.getElementById(id).checkVisibility())", strings.Join(details, " ")))
	if !slices.Equal(got, want) {
		t.Fatalf("%s shows the details %q, want %q", browser.Evaluate[string](page, "location.hash"), got, want)
	}
}

// clickThrough steps through a lesson. Each step must offer either answer buttons or one
// main button, and the buttons and all servers must fit on the screen.
func clickThrough(t *testing.T, page *browser.Page) {
	t.Helper()
	for {
		expectDetails(t, page)
		step := browser.Evaluate[struct {
			Link                string
			Main                int
			Question, Fits, End bool
		}](page, `($ => ({
			Link: location.hash + ' at ' + innerWidth + ' pixels', Main: document.querySelectorAll('#offers .main').length,
			Question: $('#heading').textContent.endsWith('?'), End: $('#step').ariaDisabled === 'true',
			Fits: document.documentElement.scrollWidth <= innerWidth &&
				[...document.querySelectorAll('.lane')].every(e => e.getBoundingClientRect().bottom <= $('footer').getBoundingClientRect().top),
		}))(s => document.querySelector(s))`)
		if !step.Fits || step.Main > 1 || step.Question != (step.Main == 0) {
			t.Errorf("want a step that fits, with a question or one main button: %+v", step)
		}
		if step.End {
			return
		}
		click(page, "#offers button")
	}
}

// answerWithKeyboard checks that the focus stays in the button row, although each step replaces the buttons.
func answerWithKeyboard(t *testing.T, page *browser.Page) {
	t.Helper()
	follow(page, "07-figure-8/30", 30)
	browser.Evaluate[bool](page, "document.querySelector('#offers button').focus(), true")
	page.Press(kb.Enter + kb.Enter + kb.Enter) // the third Enter must not choose an answer
	expectText(page, "#count", "35 of 40")
	page.Press(kb.Tab + kb.Enter)
	expectText(page, "#above", "Not quite. The answer is: no, the entry is from an earlier term.")
}

// showWhatMatters opens the steps at which a calm lesson shows more than usual.
func showWhatMatters(t *testing.T, page *browser.Page) {
	t.Helper()
	for name, want := range map[string]bool{"log-repair": true, "first-election": false} {
		follow(page, name+"/9", 9)
		if got := browser.Evaluate[bool](page, "getComputedStyle(document.querySelector('#diagram .next')).display !== 'none'"); got != want {
			t.Errorf("%s shows nextIndex: %t, want %t", name, got, want)
		}
	}
	follow(page, "07-figure-8/40/figure-8", 40)
	expectDetails(t, page, "guarantees")
	expectText(page, "#guarantees", "Leaders have all committed entries")
	expectText(page, "#above", "This rule is switched off: “The leader counts copies")
	checkLegible(t, page, "calm violation")
}
