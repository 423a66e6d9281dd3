//lint:file-ignore SA1019 it tests the deprecated names

package client

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"balsa/api/wire"
)

// Nodes of release 743903b spell the types of problems differently. A client that did not know
// them would report a missing key as a rejection, and never replace an expired session.
func TestFormerProblemTypesAreTranslated(t *testing.T) {
	for _, test := range []struct {
		name, want string
		status     int
		kind       error
	}{
		{"key-not-found", wire.KeyNotFound, 404, ErrNotFound},
		{"no-such-member", wire.NoSuchMember, 404, ErrNoSuchMember},
		{"no-live-majority", wire.NoLiveMajority, 409, ErrNotNow},
		{"no-such-session", wire.NoSuchSession, 410, ErrRefused},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(test.status)
			fmt.Fprintf(w, `{"type":"https://balsa.dev/problems/%s"}`, test.name)
		}))
		defer server.Close()
		c, err := New(Config{Addresses: []string{server.URL}, Connections: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, err = c.GetAfter(t.Context(), []byte("key"), 1)
		if e, ok := errors.AsType[*Error](err); !ok || e.Kind != test.kind || e.Problem.Type != test.want {
			t.Errorf("%s: %#v, want kind %q and type %s", test.name, err, test.kind, test.want)
		}
	}
}
