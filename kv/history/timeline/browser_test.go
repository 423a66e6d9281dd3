package timeline

import (
	"testing"

	"github.com/chromedp/chromedp"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
)

// layout is what a reader sees without scrolling.
type layout struct {
	Scrolls       bool // horizontally
	Contradiction bool // all of it is in view
	Rows          int  // in the list of operations
	Wrong         int  // of them, those that cannot be explained
	Count         string
}

const measure = `(() => {
  const steps = document.querySelector('#contradiction')?.getBoundingClientRect();
  return {
    Scrolls: document.documentElement.scrollWidth > innerWidth,
    Contradiction: !!steps && steps.top >= 0 && steps.bottom <= innerHeight,
    Rows: document.querySelectorAll('#list li').length,
    Wrong: document.querySelectorAll('#list li.wrong').length,
    Count: document.querySelector('#count').textContent,
  };
})()`

func TestPageInBrowser(t *testing.T) {
	level.CI(t)
	for _, c := range []struct {
		name  string
		steps int // for each of 4 clients
		stale bool
		count string
	}{
		{"contradiction", 100, true, "103 of 403"},
		{"linearizable", 100, false, "403 of 403"},
		{"100,000 operations", 25_000, true, "25,003 of 100,003"},
	} {
		t.Run(c.name, func(t *testing.T) {
			page := browser.Open(t, "file://"+write(t, recording(c.steps, c.stale)))
			for _, width := range []int64{390, 1280} {
				page.Show(width, false)
				page.Do(chromedp.Reload(), chromedp.WaitReady(chromedp.CSS("#list li")))
				got := browser.Evaluate[layout](page, measure)
				if got.Scrolls || got.Contradiction != c.stale || (got.Wrong == 1) != c.stale || got.Count != c.count || got.Rows > 50 {
					t.Errorf("%d pixels wide: %+v", width, got)
				}
			}
		})
	}
}
