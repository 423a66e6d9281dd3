package api_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"
	"balsa/raft/node"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestDataInBrowser uses the tables of the dashboard, first as a limited client and then as one
// that may read everything.
func TestDataInBrowser(t *testing.T) {
	level.Night(t)
	t.Parallel()
	s := newShared(t)
	server := serveConfig(t, api.Config{Store: apitest.Always(s.store), Cluster: &apitest.Cluster{ViewValue: exampleView(t)}, Access: s.file})
	page := browser.Open(t, server.URL+"/ui#keys")
	session, err := s.store.OpenExpiringSession(t.Context(), time.Hour)
	s.check(err)
	put := func(ops ...kv.Op) {
		t.Helper()
		_, err := s.store.Write(t.Context(), kv.Write{Txn: &kv.Txn{Then: ops}})
		s.check(err)
	}
	op := func(key, value string, session uint64) kv.Op {
		return kv.Op{Key: []byte(key), Value: []byte(value), Session: session}
	}
	putMany := func(prefix string, session uint64) {
		t.Helper()
		for i := range 3 {
			ops := make([]kv.Op, 700)
			for j := range ops {
				ops[j] = op(fmt.Sprintf("%s%d%03d", prefix, i, j), strings.Repeat("v", 100), session)
			}
			put(ops...)
		}
	}
	queue := wire.WaitersPrefix("shop/nightly") + "/hash/"
	put(op("shop/html", "<img src=x><script>throw 1</script>", 0), op("shop/\xff\u202e", "a\x1b\n\xc3é", 0),
		op("shop/large", strings.Repeat("x", 1<<20), 0), op("..", "dots", 0),
		op("shop/nightly", "host1, process 4711", session), op(queue+"a", "", session), op(queue+"b", "", session), op(queue+"copy", "", 0),
		op("shop/services/web/1", `{"address":"10.0.0.5:8080"}`, session))

	shows := func(id, text string) {
		t.Helper()
		page.WaitFor(fmt.Sprintf(`document.getElementById(%q).innerText.replace(/\s+/g, ' ').includes(%q)`, id, text))
	}
	lacks := func(text string) {
		t.Helper()
		if got := browser.Evaluate[string](page, "document.body.innerText"); strings.Contains(got, text) {
			t.Errorf("the page shows %q:\n%s", text, got)
		}
	}
	visit := func(fragment string) { browser.Evaluate[string](page, fmt.Sprintf("location.hash = %q", fragment)) }
	filter := func(text string) {
		browser.Evaluate[bool](page, fmt.Sprintf(`document.getElementById('prefix').value = %q
			document.getElementById('search').requestSubmit(), true`, text))
	}
	lists := func(names ...string) {
		t.Helper()
		page.WaitFor(fmt.Sprintf(`document.getElementById('data-status').textContent === 'Live.' &&
			[...document.querySelectorAll('#rows button')].map(b => b.textContent).join() === %q`, strings.Join(names, ",")))
	}
	look := func(name string) {
		t.Helper()
		for _, width := range []int64{390, 1280} {
			page.Show(width, width == 390)
			page.WaitFor("document.documentElement.scrollWidth <= innerWidth")
			page.Screenshot(fmt.Sprintf("%s-%d", name, width))
		}
	}

	page.WaitFor("document.getElementById('login').open")
	page.Press(s.shop + "\r")
	shows("rights", "limited to prefixes: shop/ prices/")
	shows("rows", "shop/html <img src=x><script>throw 1</script> 35 B")
	shows("rows", `shop/\xff\u202e a\x1b\n\xc3é 6 B`)
	shows("rows", "x… 1,048,576 B")
	put(op("shop/new", "1", 0), kv.Op{Key: []byte("shop/html"), Delete: true})
	shows("rows", "shop/new 1")
	shows("changes", "deleted shop/html")
	lacks("<img")
	look("keys")

	page.Do(chromedp.SendKeys(chromedp.CSS("#prefix"), kb.End+"l\r"))
	page.WaitFor("document.getElementById('rows').children.length === 1")
	page.Press("\t\t\t\t\r") // past the button and the two prefixes
	shows("value", "the first 16 KiB")
	page.Do(chromedp.Click(chromedp.CSS("#value button")))
	page.WaitFor("!document.getElementById('value').open")

	visit("keys?prefix=blog/")
	shows("data-status", "shop may not read")
	lacks("There are no")
	visit("locks")
	shows("rows", "shop/nightly host1, process 4711 2 unknown ") // the session is that of another client
	lacks("services/web")
	look("locks")

	// A lock that is named like an instance is no service, and filters match the names in the tables.
	const instance = `{"address":"10.0.0.6:80"}`
	put(op("shop/services/web/leader", "4711", session), op("services/web/1", instance, session),
		op("services/db/1", instance, 0), op(`shop/C:\temp`, "", session), op("shop/C:\temp", "", 0),
		op("shop/C:\\temp\\caf\xe9", "", 0))
	lists(`shop/C:\temp`, "shop/nightly", "shop/services/web/leader")
	filter(`shop/C:\temp`)
	lists(`shop/C:\temp`)
	visit("keys?prefix=shop/C")
	lists(`shop/C:\temp`, `shop/C:\temp`, `shop/C:\temp\caf\xe9`)
	filter(`shop/C:\temp\caf\xe9`)
	lists(`shop/C:\temp\caf\xe9`)
	filter(`shop/C:\t`)
	lists(`shop/C:\temp`, `shop/C:\temp`, `shop/C:\temp\caf\xe9`)
	filter(`shop/D:\new`)
	shows("extent", `There are no keys with the prefix shop/D:\new.`)
	put(op("shop/D:other", "", 0), op(`shop/D:\new`, "", 0))
	lists(`shop/D:\new`)
	lacks("D:other")
	backslashes := "shop/" + strings.Repeat(`\`, 99)
	put(op(backslashes+"\xe9", "", 0))
	filter(backslashes + `\xe9`)
	lists(backslashes + `\xe9`)
	visit("services?prefix=sho")
	lists("shop/web")
	shows("extent", "Your rights do not cover all services")
	filter("web")
	shows("data-status", "shop may not read")
	lacks("There are no services")

	page.Do(chromedp.Click(chromedp.CSS("#change-token")))
	page.Press(s.write + "\r")
	lists("web")
	lacks("Your rights")
	for _, tt := range [][]string{{"s", "shop/web"}, {"services/", "db", "web"}, {"shop/w", "shop/web"}, {"d", "db"}} {
		filter(tt[0])
		lists(tt[1:]...)
	}

	// Many keys precede the service, and more waiters than the page reads precede those for the lock.
	putMany("bulk/", 0)
	putMany(wire.WaitersPrefix("bulk/2699")+"/hash/", session)
	put(op("bulk/last", "1", session))
	visit("services")
	shows("rows", "shop/web 10.0.0.5:8080 1 1h")
	lacks("There may be")
	visit("locks")
	shows("rows", "bulk/last 1")
	shows("rows", "v at least 2000")
	shows("rows", "4711 unknown")
	put(op("borrowed", "1", session))
	visit("keys")
	shows("rows", ".. dots")
	shows("rows", "borrowed 1 1 B 1h ")
	shows("extent", "there may be more keys")
	put(op(queue+"c", "", session), op("binary", strings.Repeat("\x00\xff", 200), 0), op("borrowed", "2", session))
	shows("rows", `binary \x00\xff`)
	shows("changes", "put borrowed = 2")
	lacks("waiters")
	page.WaitFor("new Set([...document.querySelectorAll('#rows tr')].map(row => Math.round(row.offsetHeight / 10))).size === 1") // all have one line
	look("all-keys")
	page.Do(chromedp.Click(chromedp.CSS(`tr[data-key=borrowed] button`)))
	shows("value-facts", " left.")
	lacks("has changed")
	put(op("borrowed", "3", session))
	shows("value", "This key has changed")
	put(kv.Op{Key: []byte("borrowed"), Delete: true})
	shows("value", "no longer in the table")
	page.Do(chromedp.Click(chromedp.CSS("#value button")), chromedp.Click(chromedp.CSS("#extent a")))
	shows("rows", ".balsa/waiters/")
	visit("keys?prefix=bulk/")
	shows("rows", "bulk/0049")
	page.Do(chromedp.Click(chromedp.CSS("#next")))
	shows("rows", "bulk/0099")

	visit("keys?prefix=flood/")
	shows("extent", "There are no keys with the prefix flood/")
	s.store.FailWith(func(context.Context) error { return node.ErrNoQuorum })
	shows("data-status", "Not live")
	lacks("There are no")
	lacks("None since")
	page.Do(chromedp.Click(chromedp.CSS("#pause")))
	s.store.FailWith(nil)
	putMany("flood/a", 0)
	putMany("flood/b", 0)
	page.Do(chromedp.Click(chromedp.CSS("#pause")))
	shows("changes", "were skipped")
	shows("rows", "flood/a0000")
	if n := browser.Evaluate[int](page, "document.querySelectorAll('#data *').length"); n > 1000 {
		t.Errorf("the page has %d elements", n)
	}
	visit("services") // there are now more keys than a search reads
	shows("extent", "There may be services among the many keys")
	shows("rows", "shop/web")
}

func TestCommandIsCopiedInBrowser(t *testing.T) {
	level.Night(t)
	t.Parallel()
	server := serveConfig(t, api.Config{
		Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{ViewValue: exampleView(t)}, AllowedHosts: []string{"node.test"},
	})
	for host, secure := range map[string]bool{"127.0.0.1": true, "node.test": false} {
		page := browser.Open(t, strings.Replace(server.URL, "127.0.0.1", host, 1)+"/ui")
		if got := browser.Evaluate[bool](page, "isSecureContext"); got != secure {
			t.Fatalf("%s: isSecureContext is %v", host, got)
		}
		page.Do(chromedp.Click(chromedp.CSS("#advice button")), chromedp.Click(chromedp.CSS(`#views a[href="#keys"]`)),
			chromedp.Click(chromedp.CSS("#prefix")))
		page.Press(kb.Paste)
		pasted := browser.Evaluate[string](page, "document.getElementById('prefix').value")
		command := browser.Evaluate[string](page, "document.querySelector('#advice code').textContent")
		label := browser.Evaluate[string](page, "document.querySelector('#advice button').textContent")
		if pasted != command || label != "copied" {
			t.Errorf("%s: the button shows %q, and the clipboard has %q; want %q", host, label, pasted, command)
		}
	}
}
