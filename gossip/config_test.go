package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"
)

// hosts is a resolver with fixed names.
type hosts map[string][]netip.Addr

func (h hosts) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if ips, ok := h[host]; ok {
		return ips, nil
	}
	return nil, errors.New("no such host")
}

func TestInvalidConfigIsRejected(t *testing.T) {
	for _, c := range []struct {
		what  string
		alter func(c *Config)
		want  string
	}{
		{"no id", func(c *Config) { c.ID = 0 }, "use 1 or higher"},
		{"no instance", func(c *Config) { c.InstanceID = UUID{} }, "the instance ID is missing"},
		{"no logger", func(c *Config) { c.Logger = nil }, "Logger is required"},
		{"long name", func(c *Config) { c.Name = strings.Repeat("n", 65) }, "1 to 64 bytes"},
		{"strange name", func(c *Config) { c.Name = "a b" }, `the node name "a b"`},
		{"long RPC address", func(c *Config) { c.RPCAddr = strings.Repeat("h", 300) + ":1" }, "the RPC address: it has 302 bytes: use at most 200"},
		{"RPC on every interface", func(c *Config) { c.RPCAddr = "0.0.0.0:1" }, "other nodes cannot dial"},
		{"API without a port", func(c *Config) { c.APIAddr = "host" }, "the API address"},
		{"long cluster name", func(c *Config) { c.Cluster = strings.Repeat("c", 256) }, "at most 255"},
		{"short key", func(c *Config) { c.Keys = [][]byte{{1}} }, "has 1 bytes: use 16, 24 or 32"},
		{"many keys", func(c *Config) { c.Keys = make([][]byte, 5) }, "use at most 4"},
		{"seed without a port", func(c *Config) { c.Seeds = []string{"10.0.0.1"} }, "seed address"},
		{"bind without a port", func(c *Config) { c.Bind = "127.0.0.1" }, "not an address of the form host:port"},
		{"bind to a link-local address", func(c *Config) { c.Bind = "[fe80::1%lo]:0" }, "link-local"},
		{"every interface, nothing to advertise", func(c *Config) { c.Bind = "0.0.0.0:0" }, "set the advertised address"},
		{"the same without a host", func(c *Config) { c.Bind = ":0" }, "set the advertised address"},
		{"the same in IPv6", func(c *Config) { c.Bind = "[::]:0" }, "set the advertised address"},
		{"advertise every interface", func(c *Config) { c.Advertise = "0.0.0.0:1" }, "no node can send to it"},
		{"advertise multicast", func(c *Config) { c.Advertise = "224.0.0.1:1" }, "no node can send to it"},
		{"advertise loopback only", func(c *Config) { c.Bind, c.Advertise = "192.0.2.1:0", "127.0.0.1:1" }, "loopback"},
	} {
		config := loopbackConfig(t, 1)
		config.Resolver = hosts{}
		c.alter(&config)
		g, err := Start(t.Context(), config)
		if err == nil {
			g.Close()
			t.Errorf("%s: accepted", c.what)
		} else if !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %q does not contain %q", c.what, err, c.want)
		}
	}
}

func TestHostNamesAreResolvedFirst(t *testing.T) {
	config := loopbackConfig(t, 1)
	config.Resolver = hosts{
		"here.example":  {netip.MustParseAddr("::1"), netip.MustParseAddr("127.0.0.1")},
		"there.example": {netip.MustParseAddr("::ffff:198.51.100.7")},
	}
	config.Bind, config.Advertise = "here.example:7000", "there.example:7777"
	config, err := config.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	bind, advertise, err := config.resolve(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if bind.String() != "127.0.0.1:7000" || advertise.String() != "198.51.100.7:7777" {
		t.Errorf("bind %s, advertise %s", bind, advertise)
	}
}

func TestPortInUseErrorIsReadable(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	config := loopbackConfig(t, 1)
	config.Bind = taken.Addr().String()
	g, err := Start(t.Context(), config)
	if err == nil {
		g.Close()
		t.Fatal("two processes share a port")
	}
	if !strings.Contains(err.Error(), "port "+config.Bind+" is in use by another process") {
		t.Errorf("got %q", err)
	}
}

func TestMemberlistLogKeepsItsLevels(t *testing.T) {
	var log logBuffer
	w := newLogWriter(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	for line, want := range map[string]string{
		"[DEBUG] memberlist: Stream connection from=x\n":                                         `level=DEBUG msg="memberlist: Stream connection from=x"`,
		"[INFO] memberlist: Binding to a public address":                                         `level=INFO msg="memberlist: Binding to a public address"`,
		"[INFO] memberlist: Suspect n2 has failed":                                               `level=DEBUG msg="memberlist: Suspect n2 has failed"`,
		"[WARN] memberlist: Refuting a suspect message":                                          `level=DEBUG msg="memberlist: Refuting a suspect message"`,
		"[ERR] memberlist: Push/Pull failed":                                                     `level=ERROR msg="memberlist: Push/Pull failed"`,
		"[WARN] memberlist: Got ping for unexpected node n1":                                     `level=DEBUG msg="memberlist: Got ping for unexpected node n1"`,
		"[ERR] memberlist: Failed to send gossip to n1: sendto: network is unreachable":          `level=DEBUG msg="memberlist: Failed to send gossip`,
		"[ERR] memberlist: Error reading UDP packet: read udp: use of closed network connection": `level=DEBUG msg="memberlist: Error reading UDP packet`,
		"[ERR] memberlist: failed to receive: read tcp a->b: i/o timeout from=b":                 `level=DEBUG msg="memberlist: failed to receive: read`,
		"[ERR] memberlist: failed to receive: cannot decompress from=b":                          `level=ERROR msg="memberlist: failed to receive: cannot`,
		"no tag at all": `level=INFO msg="memberlist: no tag at all"`,
		"[ERR] memberlist: " + strings.Repeat("x", 5000): `msg="memberlist: ` + strings.Repeat("x", 512-len("[ERR] memberlist: ")) + `"`,
	} {
		w.Write([]byte(line))
		if log.count(want) != 1 {
			t.Errorf("%.60q gives no line %.60q in\n%s", line, want, log.buf.String())
		}
	}
}

func TestLogLinesAreRateLimited(t *testing.T) {
	var log logBuffer
	w := newLogWriter(log.logger())
	start := time.Now()
	w.at = start
	for range 10000 {
		w.Write([]byte("[ERR] memberlist: garbage"))
	}
	// On a slow machine, one more line is allowed for each second that this takes.
	if most := int(logBurst + time.Since(start).Seconds() + 1); log.count("garbage") > most || log.count("garbage") < int(logBurst) {
		t.Errorf("10000 lines at once became %d", log.count("garbage"))
	}
	w.at = w.at.Add(-time.Minute)
	w.Write([]byte("[ERR] memberlist: after the flood"))
	if log.count("lines_dropped_before=") == 0 {
		t.Error("the number of dropped lines was not logged")
	}
}
