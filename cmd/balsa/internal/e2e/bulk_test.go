package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"balsa/linearizability_test/level"
)

// keysToImport returns a file with count keys below prefix, in their order.
func keysToImport(prefix string, count int, value string) string {
	var file strings.Builder
	for i := range count {
		fmt.Fprintf(&file, `{"key":"%s%04d","value":"%s"}`+"\n", prefix, i, value)
	}
	return file.String()
}

func TestDeletingManyKeysEndsTransactionsWithPages(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	// Three of these values fill the first page of the list.
	large := keysToImport("app/large/", 4, strings.Repeat("v", 1<<20))
	for keys, want := range map[int][]int{
		1000: {1000},
		1001: {3, 998},
		1005: {3, 1000, 2},
	} {
		if _, errs, code := n.balsa(t, large+keysToImport("app/small/", keys-4, "v"), "import", "-"); code != exitOK {
			t.Fatalf("import: exit code %d, %s", code, errs)
		}
		var (
			mu    sync.Mutex
			sizes []int
		)
		counting := inFrontOf(t, n, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/api/txn" {
				body, _ := io.ReadAll(r.Body)
				r.Body = io.NopCloser(bytes.NewReader(body))
				mu.Lock()
				defer mu.Unlock()
				sizes = append(sizes, bytes.Count(body, []byte(`"delete"`)))
			}
			return false
		})
		out, errs, code := counting.balsa(t, "", "del", "--prefix", "app/")
		if code != exitOK || out != fmt.Sprintf("keys deleted: %d\n", keys) {
			t.Fatalf("%d keys: exit code %d, %q, %s", keys, code, out, errs)
		}
		mu.Lock()
		if got := slices.Compact(sizes); !slices.Equal(got, want) { // a slow transaction may be sent twice
			t.Errorf("%d keys were deleted in transactions of %v, want %v", keys, got, want)
		}
		mu.Unlock()
		if left, _, _ := n.balsa(t, "", "list", "--keys-only"); left != "" {
			t.Fatalf("of %d keys, these are left: %.80q", keys, left)
		}
	}
}

func TestUnknownOutcomeOfBulkWriteIsCountedAsRange(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	if _, errs, code := n.balsa(t, keysToImport("old/", 3, "v"), "import", "-"); code != exitOK {
		t.Fatalf("import: exit code %d, %s", code, errs)
	}
	for _, test := range []struct {
		command, stdin string
		// lost occurs in the path or the body of the write that gets no response.
		lost, want string
	}{
		{"del --prefix old/", "", "/api/txn", "0 to 3 keys"},
		{"import -", keysToImport("new/", 1002, "v"), "new/1001", "1000 to 1002 keys"},
		{"import -", keysToImport("single", 1, "v"), "single0000", "0 to 1 keys"},
	} {
		var sent atomic.Bool
		losing := inFrontOf(t, n, func(w http.ResponseWriter, r *http.Request) bool {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			if !strings.Contains(r.URL.Path+string(body), test.lost) {
				return false
			}
			if !sent.Swap(true) {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusForbidden) // ends the retries without a timeout
			return true
		})
		_, errs, code := losing.balsa(t, test.stdin, strings.Fields(test.command)...)
		if code != exitOutcomeUnknown || !strings.Contains(errs, "stopped after "+test.want+":") {
			t.Errorf("%s: exit code %d, %s; want %q", test.command, code, errs, test.want)
		}
	}
}
