package cluster

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	"balsa/gossip"
)

// hostsFile is the name service of the machine pi1, as Debian sets it up.
type hostsFile struct{}

func (hostsFile) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	ip, known := map[string]string{"localhost": "127.0.0.1", "pi1": "127.0.1.1", "pi2": "192.0.2.2", "pi1.lan": "192.0.2.1"}[host]
	if !known {
		return nil, &net.DNSError{Err: "no such host", Name: host}
	}
	return []netip.Addr{netip.MustParseAddr(ip)}, nil
}

func TestLoopbackProblemNamesItsSettings(t *testing.T) {
	for name, c := range map[string]struct{ rpc, advertiseRPC, gossip, advertise, seeds, want string }{
		"own name":                           {rpc: "pi1:1", gossip: "pi1:2", seeds: "pi1:2 pi2:2", want: "RPCAddr GossipAddr"},
		"own name, no seeds":                 {rpc: "pi1:1", gossip: "pi1:2", want: "RPCAddr GossipAddr"},
		"own name as seed":                   {rpc: "pi1:1", gossip: "pi1:2", seeds: "pi1:2", want: "RPCAddr GossipAddr"},
		"default gossip, own name as seed":   {rpc: "pi1:1", gossip: "127.0.0.1:2", seeds: "pi1:2", want: "RPCAddr GossipAddr"},
		"default gossip, RPC on the network": {rpc: "192.0.2.1:1", gossip: "127.0.0.1:2", seeds: "pi1:2", want: "GossipAddr"},
		"advertised name as seed":            {rpc: "192.0.2.1:1", gossip: ":2", advertise: "pi1:2", seeds: "pi1:2", want: "Gossip.Advertise"},
		"own name for RPC":                   {rpc: "pi1:1", gossip: "192.0.2.1:2", seeds: "pi2:2", want: "RPCAddr"},
		"advertised name":                    {rpc: ":1", advertiseRPC: "pi1:1", gossip: "0.0.0.0:2", advertise: "pi1:2", seeds: "pi2:2", want: "Gossip.Advertise"},
		"default gossip":                     {rpc: "192.0.2.1:1", gossip: "127.0.0.1:2", seeds: "192.0.2.2:2", want: "GossipAddr"},
		"default gossip, no seeds":           {rpc: "192.0.2.1:1", gossip: "127.0.0.1:2", want: "GossipAddr"},
		"only seed is remote":                {rpc: "localhost:1", gossip: "[::1]:2", seeds: "pi2:2", want: "RPCAddr GossipAddr"},

		"IP addresses":       {rpc: "192.0.2.1:1", gossip: "192.0.2.1:2", seeds: "pi2:2"},
		"names in DNS":       {rpc: "pi1.lan:1", gossip: "pi1.lan:2", seeds: "pi2:2"},
		"name not known yet": {rpc: "pod:1", gossip: "pod:2", seeds: "pi2:2"},
		"single node":        {rpc: "localhost:1", gossip: "127.0.0.1:2"},
		"one machine":        {rpc: "pi1:1", gossip: "pi1:2", seeds: "pi1:2 pi1:4"},
		"tunnels":            {rpc: "127.0.0.1:1", gossip: "127.0.0.1:2", seeds: "127.0.0.2:2"},
		"proxies":            {rpc: "127.0.0.1:1", advertiseRPC: "pi1:1", gossip: "127.0.0.1:2", advertise: "192.0.2.1:2", seeds: "pi2:2"},
	} {
		cfg := Config{RPCAddr: c.rpc, GossipAddr: c.gossip, Seeds: strings.Fields(c.seeds),
			Gossip: gossip.Config{RPCAddr: c.advertiseRPC, Advertise: c.advertise, Resolver: hostsFile{}}}
		var named []string
		problem := cfg.loopbackProblem(t.Context())
		for _, field := range []string{"RPCAddr", "GossipAddr", "Gossip.Advertise"} {
			if strings.Contains(problem, "Config."+field+" ") {
				named = append(named, field)
			}
		}
		if strings.Join(named, " ") != c.want || c.want == "" && problem != "" {
			t.Errorf("%s: the problem is %q, want one of %q", name, problem, c.want)
		}
	}
}

func TestReplicaOnLoopbackDoesNotBlameItsSeeds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log strings.Builder
		cfg := testConfig(t, 1)
		cfg.Seeds = []string{"192.0.2.2:20001"}
		cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		r := start(t, cfg, new(text))
		_, err := r.Propose(testContext(t), []byte("a"))
		wantError(t, err, "uses loopback for Config.RPCAddr 127.", "Config.GossipAddr 127.0.0.1:0")
		check(t, r.Close())
		if strings.Contains(strings.ToLower(err.Error()), "seed") || !strings.Contains(log.String(), "uses loopback") {
			t.Errorf("the error is %v, and the log is\n%s", err, &log)
		}
	})
}
