package client

import (
	"net/http"
	"sync"
	"testing"
)

// SetTransport replaces the network.
func (c *Client) SetTransport(t http.RoundTripper) { c.http.Transport = t }

// SetDial replaces only the connections, for a test in virtual time that is not parallel. Such a test
// cannot share the channels in operationPool with others.
func (c *Client) SetDial(t *testing.T, dial dialFunc) {
	c.http.Transport.(*http.Transport).DialContext = paced(dial)
	empty := func() { operationPool = sync.Pool{New: operationPool.New} }
	empty()
	t.Cleanup(empty)
}
