package client_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/api/client"
)

// slowLookup is the time of a lookup if the first name server is down.
const slowLookup = 5 * time.Second

// withHosts returns a network with the client of a command, whose addresses are host names. Each name lists its IP
// addresses, joined by "+": see hostAddresses. With the prefix "slow+", the lookup takes slowLookup.
func withHosts(timeout time.Duration, hosts ...string) *network {
	n := &network{roundTrip: 10 * time.Millisecond, hosts: hosts}
	n.config = client.Config{StallTimeout: timeout, WithoutSessions: true}
	return n
}

// hostAddresses maps the parts of a host name to IP addresses. Only "up" answers.
var hostAddresses = map[string]string{"up": "127.0.0.1", "off": "192.0.2.1", "off6": "2001:db8::1"}

// useHosts makes c look up the names of withHosts. dial connects to the server.
func useHosts(t *testing.T, c *client.Client, dial func(context.Context, string, string) (net.Conn, error)) {
	lookup := func(_ context.Context, host string) (ips []net.IPAddr, _ error) {
		for part := range strings.SplitSeq(host, "+") {
			if part == "slow" {
				time.Sleep(slowLookup)
			} else {
				ips = append(ips, net.IPAddr{IP: net.ParseIP(hostAddresses[part])})
			}
		}
		return ips, nil
	}
	c.SetLookupAndDial(t, lookup, func(ctx context.Context, network, address string) (net.Conn, error) {
		if !strings.HasPrefix(address, hostAddresses["up"]) {
			time.Sleep(client.ConnectTimeout)
			return nil, context.DeadlineExceeded
		}
		return dial(ctx, network, address)
	})
}

func TestWriteReachesNodeByName(t *testing.T) {
	const byDefault = 5 * time.Second // the commands' timeout
	for name, n := range map[string]*network{
		"slow lookup":                  withHosts(30*time.Second, "slow+up"),
		"all lookups are slow":         withHosts(30*time.Second, "slow+up", "slow+up", "slow+up"),
		"slow lookup, silent address":  withHosts(30*time.Second, "slow+off+up"),
		"first address is silent":      withHosts(byDefault, "off+up"),
		"IPv6 is broken":               withHosts(time.Second, "off6+up"),
		"first machine is off":         withHosts(byDefault, "off", "up"),
		"it has many addresses":        withHosts(byDefault, "off+off+off6", "up"),
		"two machines are off":         withHosts(byDefault, "off+off6", "off+off6", "up"),
		"first and last are off":       withHosts(byDefault, "off+off6", "up", "up", "up", "off+off6"),
		"only its lookup is very slow": withHosts(byDefault, "slow+off", "up"),
	} {
		n.run(t, name, func(t *testing.T, c *client.Client) {
			if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestBackupWaitsForSlowLookup(t *testing.T) {
	withHosts(time.Second, "slow+up").run(t, "backup", func(t *testing.T, c *client.Client) {
		if err := c.Backup(t.Context(), func(r io.Reader) error { return errorOf(io.ReadAll(r)) }); err != nil {
			t.Error(err)
		}
	})
}

func TestRoundTripExcludesLookupAndSilentAddress(t *testing.T) {
	n := withHosts(30*time.Second, "slow+off+up")
	n.run(t, "read", func(t *testing.T, c *client.Client) {
		if _, err := c.Get(t.Context(), []byte("k")); err != nil || c.RoundTrip() != n.roundTrip {
			t.Errorf("%v with a round trip of %v, want %v", err, c.RoundTrip(), n.roundTrip)
		}
	})
}

func TestTimeoutNamesLookupOnlyIfThatIsSlow(t *testing.T) {
	for host, want := range map[string]bool{"slow+up": true, "off": false} {
		withHosts(3*time.Second, host).run(t, host, func(t *testing.T, c *client.Client) {
			_, err := c.Put(t.Context(), []byte("k"), nil)
			_, named := errors.AsType[*net.DNSError](err)
			if named != want || !errors.Is(err, client.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%v; want a timeout, which names the lookup: %t", err, want)
			}
		})
	}
}

func TestSlowResponseOutlastsLimitOfDial(t *testing.T) {
	n := withHosts(30*time.Second, "up", "up")
	n.commit = 10 * time.Second
	n.run(t, "write", func(t *testing.T, c *client.Client) {
		if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil || n.dials.Load() != 1 {
			t.Errorf("%v after %d dials", err, n.dials.Load())
		}
	})
}

// localhost has an IPv6 address even on a machine without IPv6.
func TestDialReportsErrorOfFirstAddress(t *testing.T) {
	c := openClient(t, client.Config{Addresses: []string{"localhost:1"}})
	lookup := func(context.Context, string) ([]net.IPAddr, error) {
		return []net.IPAddr{{IP: net.IPv6loopback}, {IP: net.IPv4(127, 0, 0, 1)}}, nil
	}
	c.SetLookupAndDial(t, lookup, func(_ context.Context, _, address string) (net.Conn, error) {
		if strings.HasPrefix(address, "[") {
			return nil, syscall.ENETUNREACH
		}
		return nil, syscall.ECONNREFUSED
	})
	if err := c.Backup(t.Context(), func(io.Reader) error { return nil }); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Error(err)
	}
}
