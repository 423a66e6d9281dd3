package client

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"sync"
)

// RefreshCredentials makes the client call current before each request, and use the results in place
// of Config.TLS and Config.Token, even if they are nil or empty. So a program keeps its sessions, locks
// and watches while a CA, certificate or token is replaced. Call it once, before the first operation.
//
// current must be quick and safe for concurrent use. It must return the same *tls.Config until that
// changes, because the client then opens new connections.
func (c *Client) RefreshCredentials(current func() (config *tls.Config, token string)) {
	transport := c.http.Transport.(*http.Transport)
	c.authorization, transport.TLSClientConfig = "", nil
	c.http.Transport = &refreshingTransport{current: current, transport: transport}
}

// refreshingTransport sends each request with the current credentials.
type refreshingTransport struct {
	current func() (*tls.Config, string)

	mu        sync.Mutex
	config    *tls.Config // of transport
	transport *http.Transport
}

func (t *refreshingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	config, token := t.current()
	if token != "" {
		if r.URL.Scheme == "http" && !isLoopback(r.URL.Hostname()) {
			if r.Body != nil {
				r.Body.Close()
			}
			return nil, fmt.Errorf("the token was not sent to %s, because the address does not use TLS", r.URL.Host)
		}
		// Modify r in place: exchange updates r's timeout header once it has a connection, and a clone would miss that.
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return t.transportFor(config).RoundTrip(r)
}

// transportFor returns a transport whose connections all use config. A node judges each request by the
// certificate of its connection, so an old one would fail when its CA is removed.
func (t *refreshingTransport) transportFor(config *tls.Config) *http.Transport {
	t.mu.Lock()
	defer t.mu.Unlock()
	if config != t.config {
		t.transport.CloseIdleConnections()
		t.config, t.transport = config, t.transport.Clone()
		t.transport.TLSClientConfig = config.Clone() // net/http changes it
	}
	return t.transport
}

// CloseIdleConnections is called by the method of [http.Client].
func (t *refreshingTransport) CloseIdleConnections() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.transport.CloseIdleConnections()
}
