package client

import (
	"net"
	"net/http"
	"sync"
	"testing"
	"time"
)

const ConnectTimeout = connectTimeout

// RoundTrip returns the measured round trip to the first node.
func (c *Client) RoundTrip() time.Duration { return c.nodes[0].dialer.roundTrip() }

// SetTransport replaces the network.
func (c *Client) SetTransport(t http.RoundTripper) { c.http.Transport = t }

// SetDial replaces the transport's dial function, for a test in virtual time. It also empties operationPool, because
// channels cannot be shared across synctest bubbles. So the test must not be parallel.
func (c *Client) SetDial(t *testing.T, dial dialFunc) {
	c.SetLookupAndDial(t, net.DefaultResolver.LookupIPAddr, dial)
}

// SetLookupAndDial is like SetDial, and also replaces the name service.
func (c *Client) SetLookupAndDial(t *testing.T, lookup lookupFunc, dial dialFunc) {
	c.http.Transport.(*http.Transport).DialContext = paced(lookup, dial)
	empty := func() { operationPool = sync.Pool{New: operationPool.New} }
	empty()
	t.Cleanup(empty)
}
