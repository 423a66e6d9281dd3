package server

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/rpc"
)

// farRoundTrip makes a request for a report take longer than a second, even without TLS.
const farRoundTrip = 400 * time.Millisecond

// farConn delays each write by a whole round trip, so reads need no delay.
type farConn struct{ net.Conn }

func (c farConn) Write(b []byte) (int, error) {
	time.Sleep(farRoundTrip)
	return c.Conn.Write(b)
}

func TestClusterWithAFarVoter(t *testing.T) {
	level.CI(t)
	var farAddrs sync.Map
	var seeds []string
	start := func(id raft.NodeID, far bool) Addresses {
		cfg := waitingNodeConfig(t, id, seeds...)
		cfg.StateVersion = DefaultConfig().StateVersion
		cfg.Node.Heartbeat, cfg.Node.Election = 100*time.Millisecond, time.Second
		if far {
			cfg.Node.Election, cfg.Autopilot.StabilizationTime = time.Minute, time.Hour // so that a near node leads
		}
		listener, err := rpc.Listen(t.Context(), cfg.RPCAddr)
		if err != nil {
			t.Fatal(err)
		}
		farAddrs.Store(listener.Addr().String(), far)
		cfg.RPCAddr = ""
		cfg.RPC.Listener = listener
		cfg.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			if other, _ := farAddrs.Load(addr); err != nil || other == far {
				return conn, err
			}
			time.Sleep(farRoundTrip)
			return farConn{conn}, nil
		}
		a, _ := startNode(t, cfg)
		seeds = append(seeds, a.Gossip)
		return a
	}
	near := start(1, false)
	start(2, false)
	start(3, true)
	initCluster(t, near.API, 1, 2, 3)
	waitReady(t, "http://"+near.API)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := client.New(client.Config{Addresses: []string{near.API}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	session, err := c.OpenSession(ctx, time.Minute)
	if err != nil {
		t.Fatalf("the first session of the new cluster: %v", err)
	}
	defer func() { _ = session.Close(ctx) }()
	lock, err := session.Lock(ctx, []byte("first"), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := lock.Unlock(ctx); err != nil {
		t.Error(err)
	}

	waitReady(t, "http://"+start(4, true).API)
	for {
		o, err := c.View(ctx)
		if err != nil {
			t.Fatalf("no overview has the reports of the far nodes, and advice about the timeouts: %v", err)
		}
		silent := slices.ContainsFunc(o.Members, func(m wire.MemberReport) bool { return !m.Responds })
		if !silent && o.Severity == wire.SeverityAttention && strings.Contains(o.Text, "too long for the election timeout of 1s") {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	waitReady(t, "http://"+near.API)
}

func TestAdviceIncludesSettingsThatDependOnTheTimeouts(t *testing.T) {
	for heartbeat, want := range map[time.Duration]string{
		170 * time.Millisecond: "--heartbeat-interval 170ms --election-timeout 1.7s",
		600 * time.Millisecond: "--heartbeat-interval 600ms --election-timeout 6s --request-timeout 15s",
	} {
		if got := DefaultConfig().timeoutFlags(heartbeat, 10*heartbeat); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	cfg := DefaultConfig()
	cfg.Autopilot.StabilizationTime = 10 * time.Second
	got := cfg.timeoutFlags(600*time.Millisecond, 6*time.Second)
	if !strings.HasSuffix(got, "--stabilization-time 12s") {
		t.Errorf("with a stabilization time that is set: %q", got)
	}
}

// These are the settings of "Several regions" in the manual, for its longest round trip.
func TestLongElectionTimeoutNeedsNoOtherSetting(t *testing.T) {
	cfg := singleNodeConfig(t)
	cfg.Autopilot.StabilizationTime = DefaultConfig().Autopilot.StabilizationTime
	cfg.Node.Heartbeat = 610 * time.Millisecond
	cfg.Node.Election = 6100 * time.Millisecond
	runNode(t, cfg)

	cfg.Node.Election = time.Minute
	cfg.Autopilot.RemoveDeadAfter = time.Minute
	if err := cfg.Validate(t.Context()); err == nil || !strings.Contains(err.Error(), "stabilization time, 2m0s") {
		t.Errorf("with a removal before the stabilization time: %v", err)
	}
}
