package languages_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/access"
	"balsa/api/client"
	"balsa/linearizability_test/testcluster"
)

func TestMain(m *testing.M) { os.Exit(testcluster.Main(m)) }

// cluster has three nodes that require a token.
type cluster struct {
	*client.Client
	t     *testing.T
	nodes []*testcluster.Node
	urls  []string
	token string
}

func startCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	tokens := filepath.Join(t.TempDir(), "tokens")
	c := &cluster{t: t, nodes: testcluster.New(t, 3, append(flags, "--token-file", tokens)...)}
	var err error
	if c.token, err = access.AddToken(tokens, "app", access.Write); err != nil {
		t.Fatal(err)
	}
	admin, err := access.AddToken(tokens, "operator", access.Admin)
	if err != nil {
		t.Fatal(err)
	}
	testcluster.Bootstrap(c.nodes, "--token", admin)
	for _, n := range c.nodes {
		c.urls = append(c.urls, "http://"+n.API)
	}
	if c.Client, err = client.New(client.Config{Addresses: c.urls, Token: c.token, Timeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	testcluster.AwaitReady(c.nodes...)
	testcluster.Until(t, "keys can expire", func() bool {
		_, err := c.PutExpiring(t.Context(), []byte("ready"), nil, time.Hour)
		return err == nil
	})
	return c
}

func (c *cluster) leader() (leader *testcluster.Node) {
	c.t.Helper()
	testcluster.Until(c.t, "there is a leader", func() bool {
		if status, err := c.Status(c.t.Context()); err == nil && status.LeaderID != 0 {
			leader = c.nodes[status.LeaderID-1]
		}
		return leader != nil
	})
	return leader
}

func (c *cluster) put(key, value string) (revision uint64) {
	c.t.Helper()
	revision, err := c.Put(c.t.Context(), []byte(key), []byte(value))
	if err != nil {
		c.t.Fatal(err)
	}
	return revision
}

// lossyURLs returns proxies that lose every fifth response of the nodes. A kill seldom falls between
// a write and its response, which is the case that retries must get right. The first proxy then responds
// with 404, as a gateway without a backend does, and the others close the connection.
func (c *cluster) lossyURLs() (urls []string) {
	var responses atomic.Int64
	for i, n := range c.nodes {
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.API})
		proxy.ModifyResponse = func(*http.Response) error {
			if responses.Add(1)%5 == 0 {
				return context.Canceled
			}
			return nil
		}
		proxy.ErrorHandler = func(w http.ResponseWriter, r *http.Request, _ error) {
			if i > 0 {
				panic(http.ErrAbortHandler)
			}
			http.NotFound(w, r)
		}
		server := httptest.NewServer(proxy)
		c.t.Cleanup(server.Close)
		urls = append(urls, server.URL)
	}
	return urls
}

// failingURL returns a proxy for a node, and a function after which failed handles all its requests.
func (c *cluster) failingURL(failed http.HandlerFunc) (address string, fail func()) {
	var failing atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.nodes[0].API})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if failing.Load() {
			failed(w, r)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	c.t.Cleanup(server.Close)
	return server.URL, func() { failing.Store(true) }
}

// closeSessionOf closes the session that owns a key.
func (c *cluster) closeSessionOf(key string) {
	c.t.Helper()
	testcluster.Until(c.t, "the session is closed", func() bool {
		item, err := c.Get(c.t.Context(), []byte(key))
		if err == nil {
			request, _ := http.NewRequest(http.MethodDelete, fmt.Sprintf("%s/api/sessions/%d", c.urls[0], item.Session), nil)
			request.Header.Set("Authorization", "Bearer "+c.token)
			if response, err := http.DefaultClient.Do(request); err == nil {
				response.Body.Close()
			}
		}
		return errors.Is(err, client.ErrNotFound)
	})
}
