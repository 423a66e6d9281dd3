package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
)

const (
	sentenceNow  = "document.getElementById('sentence').textContent"
	introAddress = "/book/00-ten-minutes.html"
)

// testIntro visits the site as a newcomer, and reads chapter 0.
func testIntro(t *testing.T, dir string) {
	server := httptest.NewServer(http.StripPrefix("/site", http.FileServer(http.Dir(dir))))
	t.Cleanup(server.Close)
	site := server.URL + "/site"
	page := browser.Open(t, site+"/book/")
	visit := func(address, wantPath string) {
		t.Helper()
		browser.Evaluate[bool](page, fmt.Sprintf("delete document.body.dataset.ready, setTimeout(() => location.href = %s), true", address))
		page.Do(chromedp.WaitReady("body[data-ready]"))
		if got := browser.Evaluate[string](page, "location.pathname"); got != "/site"+wantPath {
			t.Fatalf("%s leads to %s, want /site%s", address, got, wantPath)
		}
	}
	page.WaitFor("document.body.dataset.ready")
	visit("document.querySelector('main table a').href", introAddress)
	visit("document.querySelector('#lab').href", "/")
	visit("'book/'", "/book/")
	visit("[...document.querySelectorAll('header a')].find(a => a.textContent === 'Lab').href", "/")
	page.Do(chromedp.Navigate(site + "/book/"))
	page.WaitFor("document.body.dataset.ready")
	visit("'../#11-retry/4'", "/")
	page.WaitFor("document.getElementById('count').textContent.startsWith('4 of')")
	visit("'/site/'", introAddress)

	// The page takes its time from these calls. Five times as fast, the test waits less.
	browser.Evaluate[bool](page, "(real => requestAnimationFrame = f => real(now => f(5 * now)))(requestAnimationFrame), true")
	watchStep(t, page)
	if level.Pick(true, true, false) {
		return // the whole story takes too long for every change
	}
	readStory(t, page, dir)
	breakCluster(t, page)
	visit("document.querySelector('[rel=next]:not([hidden])').href", "/book/01-replicated-logs.html")
}

// watchStep expects a step to play by itself, until its client has the answer.
func watchStep(t *testing.T, page *browser.Page) {
	t.Helper()
	page.Press(kb.ArrowRight)
	page.WaitFor("document.getElementById('pause').textContent === 'Replay'")
	if got := browser.Evaluate[string](page, "document.querySelector('.client').dataset.state"); got != "ok" {
		t.Errorf("after the second step, the client shows %q, want ok", got)
	}
	page.Press(kb.ArrowLeft)
}

// readStory presses Enter on "Next", with reduced motion. Each step then shows its last frame at once.
func readStory(t *testing.T, page *browser.Page, dir string) {
	t.Helper()
	var story []struct {
		Sentence string
		Frames   []struct {
			Servers []struct {
				Role string
				Log  []struct{ Text string }
			}
		}
	}
	readJSON(t, filepath.Join(dir, "book", "intro", "story.json"), &story)
	showStill(page, 1280, false)
	page.Press(kb.ArrowRight + kb.ArrowLeft)
	browser.Evaluate[bool](page, "document.getElementById('next').focus(), true")
	for i, step := range story {
		page.WaitFor(fmt.Sprintf("%s === %q", sentenceNow, step.Sentence))
		var want []string
		for _, s := range step.Frames[len(step.Frames)-1].Servers {
			want = append(want, s.Role)
			for _, e := range s.Log {
				want = append(want, e.Text)
			}
		}
		got := browser.Evaluate[string](page, `[...document.querySelectorAll('#servers .role')].flatMap((role, i) =>
			[role, ...document.querySelectorAll('#logs .log')[i].children]).map(e => e.firstChild.textContent).join(' ')`)
		if got != strings.Join(want, " ") {
			t.Errorf("step %d shows the roles and logs %q, want %q", i+1, got, want)
		}
		checkIntroFits(t, page, fmt.Sprintf("step-%02d", i+1))
		showStill(page, 1280, i%2 == 1)
		page.CheckAccessibility(fmt.Sprintf("step %d", i+1))
		page.Press(kb.Enter)
	}
	page.WaitFor("document.activeElement.id === 'pause'") // "Next" is gone
}

// checkIntroFits expects that the reader never has to scroll. With -v, it saves screenshots.
func checkIntroFits(t *testing.T, page *browser.Page, name string) {
	t.Helper()
	themes := []bool{false}
	if testing.Verbose() {
		themes = append(themes, true)
	}
	for _, width := range []int64{390, 1280} {
		for _, dark := range themes {
			showStill(page, width, dark)
			if browser.Evaluate[bool](page, "(e => e.scrollWidth > innerWidth || e.scrollHeight > innerHeight)(document.documentElement)") {
				t.Errorf("%s does not fit into %d x 800 pixels", name, width)
			}
			if testing.Verbose() {
				page.Screenshot(fmt.Sprintf("%s-%d-dark-%t", name, width, dark))
			}
		}
	}
}

// showStill is like [browser.Page.Show], for a reader who prefers reduced motion.
func showStill(page *browser.Page, width int64, dark bool) {
	theme := "light"
	if dark {
		theme = "dark"
	}
	page.Do(chromedp.EmulateViewport(width, 800), chromedp.Func(func(ctx context.Context, _ *chromedp.Target) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{
			{Name: "prefers-color-scheme", Value: theme}, {Name: "prefers-reduced-motion", Value: "reduce"},
		}})
		return err
	}))
}

// breakCluster crashes the leader of the live cluster with the keyboard, and restarts it with the
// pointer. Then it cuts the next leader off, writes to both sides, and heals the network.
func breakCluster(t *testing.T, page *browser.Page) {
	t.Helper()
	press := func(selector string) {
		t.Helper()
		browser.Evaluate[bool](page, fmt.Sprintf("document.querySelector(%q).focus(), true", selector))
		page.Press(kb.Enter)
	}
	count := func(selector string, want int) {
		t.Helper()
		page.WaitFor(fmt.Sprintf("document.querySelectorAll(%q).length === %d", selector, want))
	}
	page.WaitFor(sentenceNow + ".includes('reaches 5 of')")
	press("#speed")
	press("#speed")
	press(".server.leader")
	count(".server.crashed[aria-label^=Restart]", 1)
	page.WaitFor(sentenceNow + ".includes('reaches 4 of')")
	page.Do(chromedp.Click(".server.crashed .body"))
	count(".server.follower", 4)

	press("#pause")
	press("#network")
	press("[data-write]")
	press("#pause")
	page.WaitFor(sentenceNow + ".includes('reaches 3 of')")
	count(".server.leader", 1) // the old one has given up
	press("[data-write]")
	count("#logs .entry.known", 3)
	press("#pause")
	count("#logs .entry:not(.known)", 2)
	checkIntroFits(t, page, "live")
	showStill(page, 360, false)
	if browser.Evaluate[bool](page, "(e => e.scrollWidth > e.clientWidth)(document.getElementById('onward'))") {
		t.Error("the link to chapter 1 is clipped at 360 pixels")
	}
	page.CheckAccessibility("the live cluster")
	press("#network")
	press("#pause")
	count("#logs .entry.known", 5)
	if got := browser.Evaluate[string](page, "document.getElementById('logs').textContent"); strings.Contains(got, "x=1") {
		t.Errorf("after the repair, the logs still contain the write of the minority: %s", got)
	}
}
