package cli

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"balsa/api/client"
)

func TestInterruptedCommandBlamesNoNode(t *testing.T) {
	for _, args := range [][]string{{"backup", filepath.Join(t.TempDir(), "a.backup")}, {"list"}, {"get", "a"}} {
		ctx, interrupt := context.WithCancel(t.Context())
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/cluster" {
				return
			}
			w.Header().Set("Content-Length", "1000000000")
			_, _ = w.Write(make([]byte, 32<<20)) // more than the buffers hold, so the command is reading by now
			interrupt()
			<-r.Context().Done()
		}))
		root := newRoot()
		root.SetArgs(append(args, "--endpoints", node.URL))
		root.SetOut(io.Discard)
		err := root.ExecuteContext(ctx)
		node.Close()
		interrupted := errors.As(err, new(*client.Error)) && errors.Is(err, context.Canceled)
		if !interrupted || strings.Contains(err.Error(), ";") {
			t.Errorf("%s: want an interruption without advice, got %v", args[0], err)
		}
	}
}
