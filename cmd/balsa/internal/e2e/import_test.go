package e2e

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// awkwardKeys contains every byte, and keys that are special in paths, in JSON or in the output.
func awkwardKeys() []string {
	keys := []string{".", "..", "/", "a/../b", `"quoted"`, "tab\tand\nline", "%2F", "a b", "?x=1&y=2#z", "żółw 🐢", "\ufffd", strings.Repeat("\xff", 4096)}
	for b := range 256 {
		keys = append(keys, string([]byte{byte(b)}), string([]byte{'p', byte(b), 0xff}))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func TestEveryKeySurvivesExportAndImport(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	c, err := client.New(client.Config{Addresses: []string{n.api}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	keys := awkwardKeys()
	for _, key := range keys {
		if _, err := c.Put(t.Context(), []byte(key), []byte("value of "+key)); err != nil {
			t.Fatalf("%.20q: %v", key, err)
		}
	}
	balsa := func(stdin string, args ...string) string {
		t.Helper()
		out, errs, code := n.balsa(t, stdin, args...)
		if code != exitOK || errs != "" {
			t.Fatalf("%q: exit code %d, %s", args, code, errs)
		}
		return out
	}
	exported := balsa("", "export")
	if lines := strings.Count(balsa("", "list"), "\n"); lines != len(keys) {
		t.Errorf("the list has %d lines, want %d", lines, len(keys))
	}
	if got := balsa("", "del", "--prefix", "p"); got != "keys deleted: 257\n" {
		t.Errorf("del --prefix p: %s", got)
	}
	balsa("", "del", strings.Repeat("\xff", 4096))
	for _, key := range keys {
		if _, err := c.Delete(t.Context(), []byte(key)); err != nil && !errors.Is(err, client.ErrNotFound) {
			t.Errorf("deleting %.20q: %v", key, err)
		}
	}
	if left := balsa("", "list"); left != "" {
		t.Errorf("after all keys were deleted: %s", left)
	}
	balsa(exported, "import", "-")
	if again := balsa("", "export"); again != exported {
		t.Error("after an import, the export differs")
	}
	for item, err := range c.All(t.Context(), nil, client.ListOptions{}) {
		if err != nil || string(item.Value) != "value of "+string(item.Key) {
			t.Errorf("%.20q is %.40q, %v", item.Key, item.Value, err)
		}
	}
}

func TestTTLSurvivesExportAndImport(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	c := clientOf(t, n)
	testcluster.Eventually(t, "keys can expire", func(ctx context.Context) error {
		_, err := c.PutExpiring(ctx, []byte("a"), []byte("v"), 720*time.Hour)
		return err
	})
	exported, errs, _ := n.balsa(t, "", "export")
	// The last line of a key decides whether it expires.
	file := strings.Replace(exported, `"a"`, `"copy"`, 1) + `
		{"key":"expires","value":""} {"key":"expires","value":"","ttl":"720h"}
		{"key":"stays","value":"","ttl":"720h"} {"key":"stays","value":""} {"key":"stays too","value":""}`
	if out, importErrs, _ := n.balsa(t, file, "import", "-"); out != "keys written: 4\n" || errs+importErrs != "" {
		t.Fatalf("%q: %s%s%s", exported, out, errs, importErrs)
	}
	page, err := c.List(t.Context(), nil, client.ListOptions{Sessions: true})
	if err != nil || len(page.Items) != 5 {
		t.Fatalf("got %+v, %v", page, err)
	}
	for _, item := range page.Items {
		if expires := item.TTL > 719*time.Hour; expires == strings.HasPrefix(string(item.Key), "stays") {
			t.Errorf("%s has the ttl %v", item.Key, item.TTL)
		}
	}
}

func TestImportOfListMakesNoKeyPermanent(t *testing.T) {
	level.CI(t)
	t.Parallel()
	from, to := aloneNode(t), aloneNode(t)
	const job = "(balsa put plain v && balsa put page v --ttl 1h --if-held=false) >/dev/null && balsa list --output json"
	list, _ := runBalsa(t, "lock", "lock", "--wait", "1m", "--endpoints", from.api, "--", "sh", "-c", job)
	if out, notes, _ := to.balsa(t, list, "import", "-"); out != "keys written: 2\n" ||
		!strings.Contains(notes, "omitted 1 key") {
		t.Fatalf("%q: %s%s", list, out, notes)
	}
	page, err := clientOf(t, to).List(t.Context(), nil, client.ListOptions{Sessions: true})
	if err != nil || len(page.Items) != 2 || page.Items[0].TTL < 50*time.Minute || page.Items[1].Session != 0 {
		t.Errorf("got %+v, %v", page, err)
	}
}

func TestListPrintsOneLinePerKey(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	for key, value := range map[string]string{"app/a": "1", "app/b": "two\nlines", "app/c": "", "other": "x"} {
		n.write(t, "", "put", key, value)
	}
	for _, test := range []struct {
		args []string
		out  string
	}{
		{[]string{"list", "app/"}, "app/a 1\napp/b \"two\\nlines\"\napp/c \"\"\n"},
		{[]string{"list", "--keys-only", "--limit", "2"}, "app/a\napp/b\n"},
		{[]string{"list", "app/", "--stale", "--limit", "1"}, "app/a 1\n"},
		{[]string{"list", "nothing"}, ""},
		{[]string{"export", "--exact", "o"}, `{"key":"other","value":"x"}` + "\n"},
		{[]string{"del", "--prefix", "nothing"}, "keys deleted: 0\n"},
		{[]string{"del", "app/", "--prefix", "--output", "json"}, "{\n  \"deleted\": 3\n}\n"},
	} {
		if out, errs, code := n.balsa(t, "", test.args...); out != test.out || code != exitOK {
			t.Errorf("%q: exit code %d, %q, %s; want %q", test.args, code, out, errs, test.out)
		}
	}
	out, errs, code := n.balsa(t, `{"key":"a","value":"1"}`+"\n"+`{"key":"`+strings.Repeat("k", 5000)+`","value":"2"}`, "import", "-")
	if code != exitError || out != "" || !strings.Contains(errs, "too large") || !strings.HasPrefix(errs, "balsa: nothing was written: stdin: line 2") {
		t.Errorf("a key that is too long: exit code %d, %q, %s", code, out, errs)
	}
	out, errs, code = n.balsa(t, `{"key":"b","value":"`+strings.Repeat("v", 1<<20+1)+`"}`, "import", "-")
	if code != exitError || out != "" || !strings.Contains(errs, "--max-value-size") || !strings.Contains(errs, "balsa: stopped after 0 keys") {
		t.Errorf("a value that is too long: exit code %d, %q, %s", code, out, errs)
	}
	if out, errs, code := n.balsa(t, `{"key":"a","value":"1"}`, "import", "-", "--dry-run"); code != exitOK || out != "keys to write: 1\n" {
		t.Errorf("a dry run: exit code %d, %q, %s", code, out, errs)
	}
	if out, _, _ := n.balsa(t, "", "list"); out != "other x\n" {
		t.Errorf("these imports have written keys: %s", out)
	}
}

// inFrontOf returns a node whose requests pass through intercept, which reports whether it has responded.
func inFrontOf(t *testing.T, n *node, intercept func(http.ResponseWriter, *http.Request) bool) *node {
	t.Helper()
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.api})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			forward.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return &node{api: server.Listener.Addr().String()}
}

func TestCopiesAreCompleteAndHaveNoLocks(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	c := clientOf(t, n)
	var session *client.Session
	testcluster.Eventually(t, "keys can expire", func(ctx context.Context) (err error) {
		session, err = c.OpenSession(ctx, time.Hour)
		return err
	})
	expire := func(ctx context.Context, key string) error {
		_, err := session.Put(ctx, []byte(key), nil)
		return err
	}
	noErrors(t, expire(t.Context(), "lock"))
	// The list has two pages.
	value, want := strings.Repeat("v", 1<<20), ""
	for i := range 4 {
		put(t, c, fmt.Sprint("long/", i), value)
		want += fmt.Sprintf(`{"key":"long/%d","value":"%s"}`+"\n", i, value)
	}
	isSecondPage := func(r *http.Request) bool { return r.URL.Path == "/api/kv" && r.URL.Query().Get("after") != "" }

	t.Run("expiring keys", func(t *testing.T) {
		out, errs, code := n.balsa(t, "", "export")
		if out != want || code != exitOK || !strings.Contains(errs, "omitted 1 key ") {
			t.Errorf("exit code %d, %.80q, %s", code, out, errs)
		}
		if out, errs, _ := n.balsa(t, "", "export", "loc", "--include-expiring"); out != `{"key":"lock","value":""}`+"\n" {
			t.Errorf("with --include-expiring: %q, %s", out, errs)
		}
		busy := inFrontOf(t, n, func(_ http.ResponseWriter, r *http.Request) bool {
			if isSecondPage(r) {
				noErrors(t, expire(r.Context(), "a lock in the first page"))
			}
			return false
		})
		if out, errs, code := busy.balsa(t, "", "export"); out != want || code != exitOK || !strings.Contains(errs, "omitted 2 keys") {
			t.Errorf("with a new lock: exit code %d, %.80q, %s", code, out, errs)
		}
	})

	t.Run("failed export", func(t *testing.T) {
		failing := inFrontOf(t, n, func(w http.ResponseWriter, r *http.Request) bool {
			if isSecondPage(r) {
				w.WriteHeader(http.StatusForbidden)
			}
			return isSecondPage(r)
		})
		for flag, streams := range map[string]bool{"--exact": false, "--exact=false": true} {
			partial, _, code := failing.balsa(t, "", "export", flag)
			if code == exitOK || strings.Contains(partial, "long/0") != streams {
				t.Fatalf("%s: exit code %d, %.80q", flag, code, partial)
			}
			out, errs, code := n.balsa(t, partial, "import", "-")
			if code != exitError || !strings.Contains(errs, "nothing was written: stdin: the file is incomplete") {
				t.Errorf("%s: exit code %d, %q, %s", flag, code, out, errs)
			}
		}
	})

	t.Run("killed export", func(t *testing.T) {
		ctx, kill := context.WithCancel(t.Context())
		defer kill()
		stuck := inFrontOf(t, n, func(_ http.ResponseWriter, r *http.Request) bool {
			if isSecondPage(r) {
				kill()
				<-r.Context().Done()
			}
			return isSecondPage(r)
		})
		out, err := exec.CommandContext(ctx, "balsa", "export", "--endpoints", stuck.api).Output()
		if string(out) != "{" {
			t.Errorf("got %.80q, %v; want the beginning of a line", out, err)
		}
	})

	t.Run("list", func(t *testing.T) {
		busy := inFrontOf(t, n, func(_ http.ResponseWriter, r *http.Request) bool {
			if isSecondPage(r) {
				put(t, c, "long/", "")
			}
			return false
		})
		out, errs, _ := busy.balsa(t, "", "list", "long/", "--keys-only", "--limit", "4")
		if out != "long/\nlong/0\nlong/1\nlong/2\n" {
			t.Errorf("got %q, %s", out, errs)
		}
	})

	t.Run("backup through pipes", func(t *testing.T) {
		backup, errs, code := n.balsa(t, "", "backup", "-")
		if code != exitOK || !okRevision.MatchString(errs) {
			t.Fatalf("exit code %d, %s", code, errs)
		}
		restore := func(backup string) (string, int) {
			cmd := exec.Command("balsa", "restore", "-", "--id", "1", "--data-dir", filepath.Join(t.TempDir(), "n1"))
			cmd.Stdin = strings.NewReader(backup)
			out, _ := cmd.CombinedOutput()
			return string(out), cmd.ProcessState.ExitCode()
		}
		var packed strings.Builder
		w := gzip.NewWriter(&packed)
		_, err := io.WriteString(w, backup)
		noErrors(t, err, w.Close())
		if out, code := restore(packed.String()); code != exitOK || !strings.Contains(out, "RESTORED") {
			t.Errorf("exit code %d, %s", code, out)
		}
		// The second endpoint must not append its backup to the beginning of the first one's.
		var failed atomic.Bool
		failsOnce := inFrontOf(t, n, func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/api/backup" && !failed.Swap(true) {
				fmt.Fprint(w, backup[:100_000])
				_ = http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			}
			return false
		})
		partial, errs, code := failsOnce.balsa(t, "", "backup", "-", "--endpoints", failsOnce.api)
		if code == exitOK || partial != backup[:100_000] || !strings.Contains(errs, "incomplete") {
			t.Errorf("after a failure: exit code %d, %d bytes, %s", code, len(partial), errs)
		}
		if out, code := restore(partial); code != exitError || !strings.Contains(out, "incomplete") {
			t.Errorf("an incomplete backup: exit code %d, %s", code, out)
		}
	})
}
