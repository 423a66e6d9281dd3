package client

import (
	"net/http"
	"sync"
	"testing"
)

// SetTransport replaces the network.
func (c *Client) SetTransport(t http.RoundTripper) { c.http.Transport = t }

// SetDial replaces the transport's dial function, for a test in virtual time. It also empties operationPool, because
// channels cannot be shared across synctest bubbles. So the test must not be parallel.
func (c *Client) SetDial(t *testing.T, dial dialFunc) {
	c.http.Transport.(*http.Transport).DialContext = paced(dial)
	empty := func() { operationPool = sync.Pool{New: operationPool.New} }
	empty()
	t.Cleanup(empty)
}
