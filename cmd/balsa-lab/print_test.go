package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"balsa/linearizability_test/browser"
)

// a4Width is the width of A4 paper in pixels, without the margins of print.css.
const a4Width = 642

// cutOff lists the code, tables and pictures that do not fit the page.
const cutOff = `[...document.querySelectorAll('.code, pre, table, figure, img')]
	.filter(e => e.checkVisibility() && (e.scrollWidth > e.clientWidth + 1 || e.getBoundingClientRect().right > innerWidth + 1))
	.map(e => e.outerHTML.slice(0, 200))`

// testPrint looks at the whole book, and at chapter 0's own page, with the rules for print.
func testPrint(t *testing.T, dir string) {
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(server.Close)
	var story []struct{ Sentence string }
	readJSON(t, filepath.Join(dir, "book", "intro", "story.json"), &story)

	page := browser.Open(t, server.URL+"/book/")
	whole := browser.Evaluate[string](page, "[...document.querySelectorAll('header a')].find(a => a.textContent === 'Search or print').href")
	page.Do(chromedp.EmulateViewport(a4Width, 970), chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"})
		return err
	}))
	for _, address := range []string{server.URL + introAddress, whole} {
		page.Do(chromedp.Navigate(address))
		page.WaitFor("document.body.dataset.ready")
		for _, element := range browser.Evaluate[[]string](page, cutOff) {
			t.Errorf("%s: the paper cuts off %s", address, element)
		}
		text := browser.Evaluate[string](page, "document.body.innerText")
		for _, step := range story {
			if !strings.Contains(text, step.Sentence) {
				t.Errorf("%s lacks a step of chapter 0: %s", address, step.Sentence)
			}
		}
		if strings.Contains(text, "← Back") {
			t.Errorf("%s has buttons on paper", address)
		}
	}
	const solutions = "[...document.querySelectorAll('details:not(.code *) > p')]"
	if browser.Evaluate[int](page, solutions+".length") < 50 || !browser.Evaluate[bool](page, solutions+".every(p => p.checkVisibility())") {
		t.Error("the printed book lacks solutions")
	}
}
