package languages_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"balsa/linearizability_test/browser"
	"balsa/linearizability_test/level"

	"github.com/chromedp/chromedp"
)

func TestPageOfAnotherOrigin(t *testing.T) {
	level.CI(t)
	t.Parallel()
	site := http.NewServeMux()
	site.Handle("/page.js", http.FileServer(http.Dir(".")))
	site.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!doctype html><title>An application</title>")
	})
	site.HandleFunc("/gateway/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"status":404,"detail":"no backend"}`, http.StatusNotFound)
	})
	allowed, other := httptest.NewServer(site), httptest.NewServer(site)
	t.Cleanup(allowed.Close)
	t.Cleanup(other.Close)
	page := browser.Open(t, allowed.URL)
	c := startCluster(t, "--allowed-origins", allowed.URL)
	page.Allow(append(c.urls, other.URL)...)
	nodes, _ := json.Marshal(c.urls)
	evaluate := func(code string) string {
		t.Helper()
		return browser.Evaluate[string](page, fmt.Sprintf(`(async (nodes, token) => {
			const {watch} = await import("/page.js"), url = nodes[0] + "/api/kv/page", headers = {Authorization: "Bearer " + token};
			%s
		})(%s, %q)`, code, nodes, c.token))
	}
	want := func(code, want string) {
		t.Helper()
		if got := evaluate(code); got != want {
			t.Errorf("%s\nreturns %q, want %q", code, got, want)
		}
	}
	want(`await fetch(url, {method: "PUT", headers, body: "1"});
		const tag = (await fetch(url, {headers})).headers.get("ETag");
		const put = () => fetch(url, {method: "PUT", headers: {...headers, "If-Match": tag}, body: "2"});
		return (await put()).status + " " + (await (await put()).json()).type`, "200 /problems/precondition-failed")
	want(`return watch(nodes, "wrong", "", 1).next().catch(error => error.cause.type)`, "/problems/unauthenticated")
	want(fmt.Sprintf(`const events = watch(["/gateway", ...nodes], token, "retried", %d), {value} = await events.next();
		await events.return();
		return value.changes[0].value`, c.put("retried", "yes")-1), "yes")

	evaluate(fmt.Sprintf(`window.seen = [];
		(async () => { for await (const event of watch(nodes, token, "counter", %d)) seen.push(Number(event.changes[0].value)) })();
		return ""`, c.put("start", "")))
	count := 0
	advance := func() {
		for range 3 {
			count++
			c.put("counter", strconv.Itoa(count))
		}
		page.WaitFor(fmt.Sprintf("seen.includes(%d)", count))
	}
	advance()
	c.nodes[0].Kill() // the one that the page watches
	advance()
	wantSequence(t, "the changes", browser.Evaluate[[]int](page, "seen"), count)

	page.Do(chromedp.Navigate(other.URL))
	want(`await fetch(nodes[1] + "/healthz", {mode: "no-cors"}); // the node can be reached
		const blocked = (path, options) => fetch(nodes[1] + path, options).then(() => "read", () => "blocked");
		return await blocked("/spec") + " " + await blocked("/api/kv/page", {method: "PUT", headers, body: "3"})`, "blocked blocked")
	if got := c.number("page"); got != 2 {
		t.Errorf("the key has the value %d, want 2", got)
	}
}
