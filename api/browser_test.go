package api_test

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// form is the form of one operation in Swagger UI.
type form struct {
	page     *browser.Page
	selector string
}

func openForm(page *browser.Page, operation string) form {
	f := form{page, browser.Evaluate[string](page, fmt.Sprintf(
		`"#" + [...document.querySelectorAll(".opblock")].find(e => /^operations-\w+-%s$/.test(e.id)).id`, operation))}
	f.click(".opblock-summary-control")
	page.WaitFor(f.find(".responses-table")) // Execute appears earlier, while the form is still loading
	return f
}

// find returns a JavaScript expression for an element of the form.
func (f form) find(selector string) string {
	return fmt.Sprintf("document.querySelector(%q)", f.selector+" "+selector)
}

// click does not use coordinates, because the page moves while its forms open.
func (f form) click(selector string) {
	browser.Evaluate[bool](f.page, fmt.Sprintf("%[1]s.focus(), %[1]s.click(), true", f.find(selector)))
}

// enter replaces the text of a parameter.
func (f form) enter(parameter, text string) {
	browser.Evaluate[bool](f.page, fmt.Sprintf("%[1]s.focus(), %[1]s.select(), true", f.find("input[placeholder="+parameter+"]")))
	f.page.Press(kb.Backspace + text + kb.Enter)
}

// execute presses Execute, and returns the status and the response as the page shows them, or the
// form's complaint about its input.
func (f form) execute() string {
	result := f.find(":is(.live-responses-table tbody, .validation-errors)")
	if browser.Evaluate[bool](f.page, "!!"+f.find(".btn-clear")) {
		f.click(".btn-clear")
		f.page.WaitFor("!" + result)
	}
	f.click("button.execute")
	f.page.WaitFor(result)
	return strings.Join(strings.Fields(browser.Evaluate[string](f.page, result+".innerText")), " ")
}

// want presses Execute, and checks the result against a regular expression. It returns the submatches.
func (f form) want(t *testing.T, pattern string) []string {
	t.Helper()
	got := f.execute()
	match := regexp.MustCompile(pattern).FindStringSubmatch(got)
	if match == nil {
		f.page.Screenshot("failed")
		t.Fatalf("%s shows %q, want %s", f.selector, got, pattern)
	}
	return match
}

// openSwaggerUI returns the page, and the IDs of its operations from top to bottom.
func openSwaggerUI(t *testing.T, url string) (*browser.Page, []string) {
	t.Helper()
	page := browser.Open(t, url+"/")
	page.WaitFor(`document.querySelector(".opblock")`)
	return page, browser.Evaluate[[]string](page, `[...document.querySelectorAll(".opblock")].map(e => e.id.replace(/^operations-\w+-/, ""))`)
}

// TestEveryRouteInBrowser presses Execute on every form of Swagger UI, from top to bottom.
func TestEveryRouteInBrowser(t *testing.T) {
	level.Night(t)
	store, cluster := txnStore(t), &apitest.Cluster{Result: wire.MemberResult{Done: true}}
	page, operations := openSwaggerUI(t, serve(t, store, cluster).URL)
	for _, item := range loadSpec(t).Paths.Map() {
		for _, operation := range item.Operations() {
			if !slices.Contains(operations, operation.OperationID) {
				t.Errorf("the page lacks %s", operation.OperationID)
			}
		}
	}
	// Swagger UI would otherwise parse the whole document again for each form, which takes a second.
	browser.Evaluate[bool](page, `ui.specActions.requestResolvedSubtree(["paths"]), true`)
	page.WaitFor(`ui.specSelectors.specResolvedSubtree(["paths"])`)
	var session string
	for _, operation := range operations {
		f := openForm(page, operation)
		switch operation {
		case "read", "consistent-read", "get", "list", "watch":
			f.want(t, `^200 .*world`)
		case "batch":
			f.want(t, `^200 .*"results": \[( { "revision": \d+ },?)+ \]`)
		case "txn":
			f.want(t, `^200 .*"succeeded": true`)
		case "open-session":
			session = f.want(t, `^200 .*"session": (\d+)`)[1]
		case "renew-session", "get-session":
			f.want(t, `^410 `) // the example is nobody's session
			fallthrough
		case "close-session":
			f.enter("id", session)
			f.want(t, `^200 .*"session": `+session)
		case "remove-member":
			f.want(t, "Required field is not provided")
			f.enter("id", "9")
			f.want(t, `^200 `)
		default:
			f.want(t, `^20[04] `)
		}
		f.click(".opblock-summary-control") // open forms slow the page down
	}
	if item, _, _ := store.Get([]byte("hello")); string(item.Value) != "world" {
		t.Errorf("the store has hello = %q, want what the page sent", item.Value)
	}
	want := []string{"init [1 2 3]", "transfer 0", `set 4 voter=unsaid existing=false rpc="" instance=""`, "remove 9"}
	if got := cluster.Asked(); !slices.Equal(got, want) {
		t.Errorf("the page asked for %q, want %q", got, want)
	}
}

// TestRefusalsInBrowser tries to watch a stream, and to write a key without having chosen a file.
func TestRefusalsInBrowser(t *testing.T) {
	level.CI(t)
	url := serve(t, apitest.NewStore(t), &apitest.Cluster{}).URL
	send(t, "PUT", url+"/api/kv/hello", "a text")
	page, _ := openSwaggerUI(t, url)

	watch := openForm(page, "watch")
	watch.enter("wait", "")
	watch.want(t, "cannot show a stream")

	put := openForm(page, "put")
	page.Do(chromedp.SendKeys(chromedp.CSS(put.selector+" .body-param-content-type select"), kb.ArrowDown))
	page.WaitFor(put.find("input[type=file]"))
	put.want(t, "choose a file")
	wantBody(t, send(t, "GET", url+"/api/kv/hello", ""), 200, "a text")

	file := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(file, []byte("\xff\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	page.Do(chromedp.SetUploadFiles(chromedp.CSS(put.selector+" input[type=file]"), []string{file}))
	put.want(t, `^200 `)
	wantBody(t, send(t, "GET", url+"/api/kv/hello", ""), 200, "\xff\x00")
	openForm(page, "get").want(t, `^200 .*Download file`)
}

// chooseType selects a media type in one of the form's lists.
func (f form) chooseType(list, mediaType string) {
	browser.Evaluate[bool](f.page, fmt.Sprintf(
		`%[1]s.value = %[2]q, %[1]s.dispatchEvent(new Event("change", {bubbles: true}))`,
		f.find(list+" select"), mediaType))
}

// Swagger UI replaces the field for the value in several ways, and remembers the content of the old one.
func TestBrowserSendsWhatFormShows(t *testing.T) {
	level.Night(t)
	url := serve(t, apitest.NewStore(t), &apitest.Cluster{}).URL
	file := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(file, []byte("a file"), 0o600); err != nil {
		t.Fatal(err)
	}
	page, _ := openSwaggerUI(t, url)
	put := openForm(page, "put")
	const list, text, upload = ".body-param-content-type", "textarea", "input[type=file]"
	toggle := func(button, shown string) {
		put.click(button)
		page.WaitFor("!" + put.find("button.execute"))
		put.click(button)
		page.WaitFor(put.find("button.execute") + " && " + put.find(shown))
	}
	toText := func() {
		put.chooseType(list, "text/plain")
		page.WaitFor(put.find(text))
	}
	toFile := func() {
		put.chooseType(list, "application/octet-stream")
		page.WaitFor(put.find(upload))
	}
	chooseFile := func() {
		toFile()
		page.Do(chromedp.SetUploadFiles(chromedp.CSS(put.selector+" "+upload), []string{file}))
	}
	typeText := func() {
		toText()
		page.Do(chromedp.SendKeys(chromedp.CSS(put.selector+" "+text), "typed"))
	}
	for _, c := range []struct {
		name  string
		steps []func()
	}{
		{"text", []func(){typeText}},
		{"text, then no file", []func(){typeText, toFile}},
		{"file", []func(){chooseFile}},
		{"file, then text", []func(){chooseFile, toText}},
		{"file, then text, then no file", []func(){chooseFile, toText, toFile}},
		{"file, then Cancel", []func(){chooseFile, func() { toggle(".try-out__btn", upload) }}},
		{"file, then closed", []func(){chooseFile, func() { toggle(".opblock-summary-control", list) }}},
		{"text, then closed", []func(){typeText, func() { toggle(".opblock-summary-control", text) }}},
	} {
		send(t, "PUT", url+"/api/kv/hello", "unchanged")
		for _, step := range c.steps {
			step()
		}
		shown := browser.Evaluate[string](page,
			fmt.Sprintf(`%s?.value ?? %s.files[0]?.text() ?? ""`, put.find(text), put.find(upload)))
		result := put.execute()
		stored := browser.Evaluate[string](page, `fetch("/api/kv/hello").then(r => r.text())`)
		if stored != cmp.Or(shown, "unchanged") || shown == "{}" { // a file, converted to text
			t.Errorf("%s: the form shows %q, but the key has %q: %s", c.name, shown, stored, result)
		}
	}

	get := openForm(page, "get")
	const accept = ".response-control-media-type--accept-controller"
	for _, reopen := range []bool{false, true} {
		get.chooseType(accept, "application/octet-stream")
		if reopen {
			get.click(".opblock-summary-control")
			page.WaitFor("!" + get.find("button.execute"))
			get = openForm(page, "get")
		}
		shown := browser.Evaluate[string](page, get.find(accept+" select")+".value")
		get.want(t, "^200 .*content-type: "+shown)
	}
}

// TestTokenInBrowser uses the dashboard and Swagger UI of a node that restricts access.
func TestTokenInBrowser(t *testing.T) {
	level.CI(t)
	k := newTokens(t)
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{ViewValue: exampleView(t)}, Access: k.file})
	page := browser.Open(t, server.URL+"/ui")
	const asks, isLive = "document.getElementById('login').open", "document.getElementById('source').textContent === 'live'"
	page.WaitFor(asks)
	page.Press(kb.Escape)
	page.WaitFor("document.getElementById('pause').textContent === 'Continue'")
	page.Do(chromedp.Click(chromedp.CSS("#pause")))
	page.WaitFor(asks)
	page.Press("wrong\r")
	page.WaitFor("document.getElementById('login-text').textContent.includes('does not know')")
	for _, width := range []int64{390, 1280} {
		page.Show(width, width == 390)
		page.WaitFor("document.documentElement.scrollWidth <= innerWidth")
		page.Screenshot(fmt.Sprintf("token-%d", width))
	}
	page.Press(kb.Escape) // pauses the page
	page.Do(chromedp.Click(chromedp.CSS("#change-token")))
	page.WaitFor(asks)
	page.Press(" " + k.write + " \r")
	page.WaitFor(isLive)
	page.Do(chromedp.Click(chromedp.CSS("#change-token")))
	page.WaitFor(asks)
	page.Press(kb.Escape)
	page.WaitFor("!" + asks + " && " + isLive)
	page.Do(chromedp.Navigate(server.URL + "/ui/")) // the tab keeps the token
	page.WaitFor(isLive)

	page.Do(
		chromedp.Navigate(server.URL+"/"),
		chromedp.Click(chromedp.CSS(".auth-wrapper button.authorize")),
		chromedp.SendKeys(chromedp.CSS(".auth-container input"), k.write),
		chromedp.Click(chromedp.CSS(".auth-container button.authorize")),
		chromedp.Click(chromedp.CSS(".auth-container button.btn-done")),
	)
	openForm(page, "write").want(t, `^200 `)
}

// A new cluster replaces the old one at the same address, and stores a different value at the same revision.
func TestBrowserKeepsNoValueOfEarlierCluster(t *testing.T) {
	level.Night(t)
	node, _ := newNodeOf(t, "empty")
	g := startGateway(t, node)
	page := browser.Open(t, g.URL+"/healthz")
	for _, value := range []string{"first", "second"} {
		node, put := newNodeOf(t, value)
		put("k", value)
		g.use(node)
		for _, path := range []string{"/api/kv/k", "/api/read/k", "/api/consistent_read/k", "/api/kv?prefix=k"} {
			for _, mode := range []string{"force-cache", "default"} { // the back button acts like force-cache
				got := browser.Evaluate[string](page, fmt.Sprintf("fetch(%q, {cache: %q}).then(r => r.text())", path, mode))
				if !strings.Contains(got, value) {
					t.Errorf("%s with the cache mode %s: %s, want %s", path, mode, got, value)
				}
			}
		}
	}
	const conditional = "fetch('/api/kv/k').then(r => fetch(r.url, {headers: {'If-None-Match': r.headers.get('ETag')}})).then(r => r.status)"
	if status := browser.Evaluate[int](page, conditional); status != http.StatusNotModified {
		t.Errorf("the page's own condition gets %d, want 304", status)
	}
}
