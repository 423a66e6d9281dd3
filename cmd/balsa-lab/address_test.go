package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"balsa/linearizability_test/browser"
)

// limitAddress imitates WebKit, which throws an error after 100 changes of the address in ten seconds.
// It enforces the same rate in each second, so that a few keys exceed it.
const limitAddress = `(() => {
	const times = []
	globalThis.refused = 0
	for (const name of ['pushState', 'replaceState']) {
		const real = history[name].bind(history)
		history[name] = (...values) => {
			if (performance.now() - times.at(-10) < 1000) throw Error('too many changes: ' + ++refused)
			times.push(performance.now())
			real(...values)
		}
	}
	return true
})()`

// testAddress presses keys faster than WebKit lets the address change, in the lab and in chapter 0.
func testAddress(t *testing.T, dir string) {
	page := openLab(t, dir)
	site := browser.Evaluate[string](page, "location.origin")
	// hold presses each key as soon as the page has dealt with the one before, and then runs a script.
	hold := func(keys, then string) {
		t.Helper()
		refused := browser.Evaluate[int](page, fmt.Sprintf(`(async () => {
			for (const key of %q.trim().split(' ')) {
				document.body.dispatchEvent(new KeyboardEvent('keydown', {key, repeat: true, bubbles: true}))
				do await new Promise(resolve => setTimeout(resolve))
				while (document.body.classList.contains('busy'))
			}
			%s
			return refused
		})()`, keys, then))
		if refused > 0 {
			t.Fatalf("WebKit would refuse %d changes of the address", refused)
		}
	}
	backAndForth := strings.Repeat("ArrowRight ArrowLeft ", 15)

	follow(page, "log-repair/1", 1)
	browser.Evaluate[bool](page, limitAddress)
	hold(backAndForth+"End", "")
	page.WaitFor("location.hash === '#log-repair/16'")

	// A change that is still waiting must not undo a link that the reader follows.
	hold(backAndForth, "location.hash = '01-one-copy/2'")
	page.WaitFor("document.getElementById('count').textContent.startsWith('2 of ')")

	// Only the first of the reader's own moves adds to the history, so Back leads to the lesson.
	click(page, "#details")
	hold(strings.Repeat("1 ", 12), "")
	page.WaitFor("location.hash.startsWith('#01-one-copy.') && " + idle)
	browser.Evaluate[bool](page, "history.back(), true")
	page.WaitFor("location.hash.startsWith('#01-one-copy/') && " + idle)
	browser.Evaluate[bool](page, "history.back(), true")
	page.WaitFor("location.hash.startsWith('#log-repair/')")

	page.Do(chromedp.Navigate(site + introAddress))
	page.WaitFor("document.body.dataset.ready")
	browser.Evaluate[bool](page, limitAddress)
	hold(backAndForth+"ArrowRight ArrowRight", "")
	page.WaitFor("location.hash === '#3'")

	point(page, "#next", 2)
	if !browser.Evaluate[bool](page, "document.querySelectorAll('#sections .passed').length === 4") {
		t.Error("a double click on Next does not take one step")
	}
	point(page, "#sections a[href='#5']", 1)
	page.WaitFor("location.hash === '#5'")
	// chromedp.NavigateBack would wait for a load event, which a page from the back/forward cache does not send.
	back := browser.Evaluate[string](page, "navigation.entries()[navigation.currentEntry.index - 1].url")
	if !strings.Contains(back, "#log-repair/") {
		t.Errorf("Back leads to %s, want the page before the introduction", back)
	}
}
