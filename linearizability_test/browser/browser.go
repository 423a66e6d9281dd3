// Package browser opens pages in Chromium, for tests. It is public because tests in other folders import
// it.
package browser

import (
	"context"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// timeout limits each action in the browser. A limit for the whole test would have to grow
// with the number of its actions and the load of the machine.
const timeout = 2 * time.Minute

// Page is a page in a browser of its own. At the end of the test, it fails the test if the
// page has thrown an exception or sent a request to another host.
type Page struct {
	t   *testing.T
	ctx context.Context

	mu         sync.Mutex
	requests   []string
	allowed    []string
	exceptions []string
}

// Open opens the address. It skips the test with -short, or if there is no browser. Host names that
// end in .test resolve to 127.0.0.1, but the browser treats them as remote hosts, without the privileges of localhost.
func Open(t *testing.T, address string) *Page {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a browser")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(find(t)), chromedp.NoSandbox,
		chromedp.DisableGPU, chromedp.WindowSize(1280, 800),
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("host-resolver-rules", "MAP *.test 127.0.0.1"), chromedp.Flag("no-proxy-server", true))
	allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(stop)
	p := &Page{t: t}
	tab, closeTab := chromedp.NewContext(allocator, chromedp.WithListener(p.record))
	t.Cleanup(closeTab)
	if err := chromedp.Do(tab); err != nil { // starts the browser; a deadline in tab would kill it later
		t.Fatalf("starting the browser: %v", err)
	}
	p.ctx = tab
	t.Cleanup(func() { p.check(address) })
	p.Do(chromedp.Navigate(address))
	return p
}

// limited returns the context for one action.
func (p *Page) limited() context.Context {
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	p.t.Cleanup(cancel)
	return ctx
}

func find(t *testing.T) string {
	t.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "headless-shell"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	t.Skip("no Chromium or Chrome in $PATH; install one to test the page in a browser")
	return ""
}

func (p *Page) record(event any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		p.requests = append(p.requests, e.Request.URL)
	case *runtime.EventExceptionThrown:
		text := e.ExceptionDetails.Text
		if e.ExceptionDetails.Exception != nil {
			text += " " + e.ExceptionDetails.Exception.Description
		}
		p.exceptions = append(p.exceptions, text)
	}
}

func (p *Page) check(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	here, _ := url.Parse(address)
	for _, request := range p.requests {
		if u, err := url.Parse(request); err != nil || u.Scheme != "data" && u.Scheme != "blob" && u.Host != here.Host && !slices.Contains(p.allowed, u.Scheme+"://"+u.Host) {
			p.t.Errorf("the page sent a request to %s; want requests to %q only", request, here.Host)
		}
	}
	if len(p.exceptions) > 0 {
		p.t.Errorf("exceptions in the page: %q", p.exceptions)
	}
}

// Allow lets the page send requests to other origins.
func (p *Page) Allow(origins ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.allowed = append(p.allowed, origins...)
}

// Do performs actions. If one fails, it saves a screenshot and ends the test.
func (p *Page) Do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	if err := chromedp.Do(p.limited(), steps...); err != nil {
		p.describeFailure()
		p.t.Fatalf("using the page: %v", err)
	}
}

// Evaluate returns the value of a JavaScript expression. It waits for promises.
func Evaluate[T any](p *Page, expression string) T {
	p.t.Helper()
	value, err := chromedp.Run(p.limited(), chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		p.describeFailure()
		p.t.Fatalf("evaluating %s: %v", expression, err)
	}
	return value
}

// describeFailure helps to tell a fault of the page from one of the browser. A browser that draws
// no frames still runs scripts, but it sends no resize events.
func (p *Page) describeFailure() {
	p.t.Helper()
	state, err := chromedp.Run(p.limited(), chromedp.Evaluate[string](`new Promise(resolve => {
		requestAnimationFrame(() => resolve('draws frames'))
		setTimeout(resolve, 5000, 'has drawn no frame in 5 s')
	}).then(frames => location.href + ' is ' + document.visibilityState + ' and ' + frames)`, chromedp.EvalAwaitPromise))
	if err != nil {
		p.t.Logf("the page runs no scripts: %v", err)
		return
	}
	p.t.Log(state)
	p.Screenshot("failed")
}

// WaitFor waits until a JavaScript expression is true.
func (p *Page) WaitFor(expression string) {
	p.t.Helper()
	Evaluate[bool](p, `new Promise(resolve => {
		const test = () => (`+expression+`) ? resolve(true) : setTimeout(test, 20)
		test()
	})`)
}

// Show sets the width of the window in pixels, and the theme.
func (p *Page) Show(width int64, dark bool) {
	p.t.Helper()
	theme := "light"
	if dark {
		theme = "dark"
	}
	_, err := chromedp.Call(p.limited(), emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}},
	})
	if err != nil {
		p.t.Fatal(err)
	}
	p.Do(chromedp.EmulateViewport(width, 800))
}

// Press presses keys, one for each character. Package kb of chromedp has the others, such as
// the arrows.
func (p *Page) Press(keys string) {
	p.t.Helper()
	p.Do(chromedp.KeyEvent(keys))
}

// Screenshot saves the whole page with the artifacts of the test, which go test -artifacts
// keeps.
func (p *Page) Screenshot(name string) {
	p.t.Helper()
	png, err := chromedp.Run(p.limited(), chromedp.FullScreenshot(100))
	if err != nil {
		p.t.Errorf("taking a screenshot: %v", err)
		return
	}
	file := filepath.Join(p.t.ArtifactDir(), name+".png")
	if err := os.WriteFile(file, png, 0o600); err != nil {
		p.t.Error(err)
	}
	p.t.Logf("screenshot: %s", file)
}
