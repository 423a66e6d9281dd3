package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
	"balsa/rpc/certs"
)

// text is a machine that appends each command, and returns all of them.
type text struct {
	b []byte
	// onApply, if set, is called halfway through Apply, and unmarshalErr is the error of UnmarshalBinary.
	onApply        func(command string)
	unmarshalErr   error
	marshalTime    time.Duration
	withoutResults bool
}

func (m *text) Apply(command []byte) []byte {
	if m.b = append(m.b, command...); m.onApply != nil {
		m.onApply(string(command))
	}
	if m.withoutResults {
		return nil
	}
	return m.b
}

func (m *text) MarshalBinary() ([]byte, error) {
	time.Sleep(m.marshalTime)
	return m.b, nil
}

func (m *text) UnmarshalBinary(b []byte) error {
	m.b = bytes.Clone(b)
	return m.unmarshalErr
}

type testReplica struct {
	*Replica
	t       *testing.T
	machine *text
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), " --") {
			t.Fatalf("the error is %v; want %q, and no flags of balsa", err, text)
		}
	}
}

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func testConfig(t *testing.T, id raft.NodeID) Config {
	cfg := Config{ID: id, DataDir: filepath.Join(t.TempDir(), "data"), RPCAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	cfg.Node.Heartbeat, cfg.Node.Election = 20*time.Millisecond, 150*time.Millisecond
	cfg.wrapFS = withoutSyncs
	return cfg
}

func start(t *testing.T, cfg Config, m *text) testReplica {
	t.Helper()
	return startAsGiven(t, inMemory(cfg), m)
}

// startAsGiven uses the addresses of cfg. Real sockets need real time.
func startAsGiven(t *testing.T, cfg Config, m *text) testReplica {
	t.Helper()
	r, err := Replicate(t.Context(), cfg, m)
	check(t, err)
	t.Cleanup(func() { _ = r.Close() })
	return testReplica{r, t, m}
}

// absentSeed keeps the first node from creating a cluster by itself.
func absentSeed() []string { return []string{"127.0.0.1:1"} }

// initAll creates a cluster from nodes in ascending order of ID.
func initAll(all ...testReplica) {
	t := all[0].t
	t.Helper()
	var voters []raft.NodeID
	for _, r := range all {
		voters = append(voters, r.server.cfg.ID)
	}
	check(t, all[0].Init(testContext(t), voters...))
}

// startCluster returns the leader first.
func startCluster(t *testing.T, n int, onApply func(string), changes ...func(*Config)) (all []testReplica) {
	name := rand.Text()
	for id := 1; id <= n; id++ {
		cfg := testConfig(t, raft.NodeID(id))
		cfg.Gossip.Cluster = name
		cfg.Seeds = absentSeed()
		for _, change := range changes {
			change(&cfg)
		}
		for _, other := range all {
			cfg.Seeds = append(cfg.Seeds, other.server.Gossip.Self().GossipAddr)
		}
		all = append(all, start(t, cfg, &text{onApply: onApply}))
	}
	initAll(all...)
	for _, r := range all {
		r.expect("")
	}
	leader := max(all[0].node.Leader(), 1) - 1
	all[0], all[leader] = all[leader], all[0]
	return all
}

func (r testReplica) append(command, want string) {
	r.t.Helper()
	if got, err := r.Propose(testContext(r.t), []byte(command)); err != nil || string(got) != want {
		r.t.Fatalf("the result of %q is %q, %v; want %q", command, got, err, want)
	}
}

func (r testReplica) expect(want string) {
	r.t.Helper()
	var got string
	if err := r.Read(testContext(r.t), func() { got = string(r.machine.b) }); err != nil || got != want {
		r.t.Fatalf("the state is %q, %v; want %q", got, err, want)
	}
}

func (r testReplica) failure() error {
	select {
	case err := <-r.Failed():
		return err
	case <-testContext(r.t).Done():
		return errors.New("the replica still runs")
	}
}

func TestRequestsWorkOnEveryMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all, ctx, want := startCluster(t, 4, nil), testContext(t), ""
		for i, r := range all {
			want += "x"
			r.append("x", want)
			r.append("", want)
			all[(i+1)%len(all)].expect(want)
			if _, err := r.Propose(ctx, make([]byte, rpc.MaxCommand+1)); !errors.Is(err, raft.ErrTooLarge) {
				t.Errorf("a large command: %v", err)
			}
			if err := r.Remove(ctx, 9); !errors.Is(err, raft.ErrInvalidChange) {
				t.Errorf("removing an unknown node: %v", err)
			}
		}
		// A follower removes the leader, a node removes itself, and the last one removes its peer.
		last := all[3]
		for i, by := range []testReplica{last, all[1], last} {
			check(t, by.Remove(ctx, all[i].server.cfg.ID))
			if err := all[i].failure(); !errors.As(err, new(*RemovedError)) {
				t.Fatalf("removal %d: %v", i, err)
			}
			if _, err := all[i].Propose(ctx, nil); !errors.Is(err, node.ErrStopped) {
				t.Errorf("a removed node: %v", err)
			}
		}
		if err := last.Remove(ctx, last.server.cfg.ID); !errors.Is(err, raft.ErrInvalidChange) {
			t.Errorf("removing the last voter: %v", err)
		}
		last.append("y", want+"y")
	})
}

func TestCommandWithUnknownOutcomeIsNotRepeated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		applying, release := make(chan struct{}, 10), make(chan struct{})
		all := startCluster(t, 3, func(string) {
			applying <- struct{}{}
			<-release
		})
		go func() {
			<-applying
			_ = all[0].server.Transport.Close() // the leader cannot reply, and another node will lead
		}()
		_, err := all[1].Propose(testContext(t), []byte("x"))
		if !errors.Is(err, node.ErrOutcomeUnknown) || errors.Is(err, node.ErrStopped) || errors.Is(err, raft.ErrNoLeader) {
			t.Errorf("the error is %v", err)
		}
		close(release)
		all[2].expect("x")
	})
}

func TestNodeWithoutClusterSaysWhatItWaitsFor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t, 1)
		cfg.Seeds = absentSeed()
		r := start(t, cfg, new(text))
		for r.server.NotJoined().Error() == "starting" {
			<-time.After(time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		_, err := r.Propose(ctx, nil)
		wantError(t, err, "nothing was done", "waiting to join a cluster", "Replica.Init", "Config.Seeds")
		wantError(t, r.Read(ctx, func() { t.Error("f was called") }), "should have data, do not use Replica.Init")
		check(t, errors.Join(r.Close(), r.Close()))
		if err := r.Read(t.Context(), nil); !errors.Is(err, node.ErrStopped) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestWrongSettingsTouchNothing(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer taken.Close()
	inUse := taken.Addr().String() + ": the port is in use"
	ca := newCA(t)
	own, other := certificatesOf(t, ca, 1), certificatesOf(t, ca, 2)
	for want, change := range map[string]func(*Config){
		"Config.ID is required":                  func(c *Config) { c.ID = 0 },
		"Config.DataDir is required":             func(c *Config) { c.DataDir = "" },
		"Config.RPCAddr is required":             func(c *Config) { c.RPCAddr = "" },
		"Config.GossipAddr: invalid address":     func(c *Config) { c.GossipAddr = "7001" },
		"Config.RPCAddr " + inUse:                func(c *Config) { c.RPCAddr = taken.Addr().String() },
		"Config.GossipAddr " + inUse:             func(c *Config) { c.GossipAddr = taken.Addr().String() },
		"Config.Seeds: invalid address":          func(c *Config) { c.Seeds = []string{""} },
		"Config.Gossip.RPCAddr: invalid address": func(c *Config) { c.Gossip.RPCAddr = "127.0.0.1" },
		"Config.RPCAddr :0 is reachable":         func(c *Config) { c.RPCAddr, c.Gossip.RPCAddr = ":0", "127.0.0.1:0" },
		"Config.GossipAddr :0 is reachable": func(c *Config) {
			c.GossipAddr = ":0"
			c.Gossip.Advertise = "127.0.0.1:0"
			c.Gossip.Keys = [][]byte{make([]byte, 32)}
		},
		"set Config.Gossip.RPCAddr":            func(c *Config) { c.RPCAddr, c.Insecure = ":0", true },
		"Config.RPC.Handler is set":            func(c *Config) { c.RPC.Handler = inbound{} },
		"Config.Autopilot.Enabled is set":      func(c *Config) { c.Autopilot.Enabled = true },
		"certificate of node 2, but Config.ID": func(c *Config) { c.RPC.TLS = other.Peer },
		"Config.RPC.TLS does not verify":       func(c *Config) { c.RPC.TLS = own.Server },
		"use the method Peer":                  func(c *Config) { c.RPC.TLS = func() *tls.Config { return nil } },
		"election timeout":                     func(c *Config) { c.Node.Election = c.Node.Heartbeat },
		"limit Stall is -1ns":                  func(c *Config) { c.RPC.Limits.Stall = -1 },
		"Config.Autopilot.MaxVoters: ":         func(c *Config) { c.Autopilot.MaxVoters = 2 },
	} {
		cfg := testConfig(t, 1)
		dir := cfg.DataDir
		change(&cfg)
		_, err := Replicate(t.Context(), cfg, new(text))
		wantError(t, err, want)
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s: the data directory was created", want)
		}
	}
}

func TestWrongSettingsOfGossipCreateNoCluster(t *testing.T) {
	t.Parallel()
	taken, err := net.ListenPacket("udp", "127.0.0.1:0")
	check(t, err)
	defer taken.Close()
	cfg := testConfig(t, 1)
	for want, change := range map[string]func(*Config){
		"Config.Gossip.Keys: ":      func(c *Config) { c.Gossip.Keys = [][]byte{[]byte("secret")} },
		"Config.Gossip.Name: ":      func(c *Config) { c.Gossip.Name = "my node" },
		"Config.Gossip.Advertise: ": func(c *Config) { c.Gossip.Advertise = "0.0.0.0:1" },
		"the port is in use":        func(c *Config) { c.GossipAddr = taken.LocalAddr().String() },
	} {
		wrong := cfg
		change(&wrong)
		_, err := Replicate(t.Context(), wrong, new(text))
		wantError(t, err, want)
	}
	cfg.Seeds = absentSeed()
	if r := start(t, cfg, new(text)); !r.log.Empty() {
		t.Error("a failed start has stored a single-node cluster")
	}
}

func TestCancelledContextDoesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		cfg := testConfig(t, 1)
		if _, err := Replicate(ctx, inMemory(cfg), new(text)); !errors.Is(err, context.Canceled) {
			t.Fatalf("Replicate: %v", err)
		}
		r := start(t, cfg, new(text))
		r.append("a", "a")
		_, err := r.Propose(ctx, []byte("b"))
		wantError(t, err, "not sent")
		wantError(t, r.Read(ctx, func() { t.Error("f was called") }), "not sent")
		r.expect("a")
	})
}

func newCA(t *testing.T) string {
	dir := t.TempDir()
	check(t, certs.CreateCA(dir))
	return dir
}

func certificatesOf(t *testing.T, ca string, id raft.NodeID) *certs.Directory {
	path, err := certs.CreateNode(ca, uint64(id), nil)
	check(t, err)
	dir, err := certs.OpenNode(path)
	check(t, err)
	return dir
}

func TestReplicasWithCertificates(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca := newCA(t)
		keys, err := gossip.ReadKeys(filepath.Join(ca, certs.GossipKeyFile))
		check(t, err)
		all := startCluster(t, 2, nil, func(c *Config) { c.RPC.TLS, c.Gossip.Keys = certificatesOf(t, ca, c.ID).Peer, keys })
		all[1].append("x", "x")
		all[0].expect("x")
	})
}

// filled returns the settings of a stopped single node with the state "ab".
func filled(t *testing.T) Config {
	cfg := testConfig(t, 1)
	r := start(t, cfg, new(text))
	r.append("a", "a")
	r.append("b", "ab")
	check(t, r.Close())
	return cfg
}

func TestUnusableSnapshotLosesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := filled(t)
		file := filepath.Join(cfg.DataDir, "snapshot")
		good, err := os.ReadFile(file)
		check(t, err)
		foreign, err := os.ReadFile(filepath.Join(filled(t).DataDir, "snapshot"))
		check(t, err)
		for want, content := range map[string][]byte{
			"truncated": good[:len(good)-1], "does not begin with": nil, "another cluster": foreign, "UnmarshalBinary of the state machine failed: too new": good,
		} {
			check(t, os.WriteFile(file, content, 0o600))
			_, err := Replicate(t.Context(), inMemory(cfg), &text{unmarshalErr: errors.New("too new")})
			wantError(t, err, file, want, "move the file away")
			if after, _ := os.ReadFile(file); !bytes.Equal(after, content) {
				t.Errorf("%s: the file was changed", want)
			}
		}
		check(t, os.Remove(file))
		start(t, cfg, new(text)).expect("ab")
	})
}

func TestMissingSnapshotIsNoticed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg, want := testConfig(t, 1), ""
		cfg.Node.MaxLogEntries, cfg.Node.TailEntries = 1, 1
		r := start(t, cfg, new(text))
		for compacted := raft.Index(0); compacted == 0; _, compacted = r.log.CompactedTerms() {
			want += "x"
			r.append("x", want)
		}
		check(t, r.Close())
		file := filepath.Join(cfg.DataDir, "snapshot")
		check(t, os.Rename(file, file+".moved"))
		_, err := Replicate(t.Context(), inMemory(cfg), new(text))
		wantError(t, err, "is missing", "Replica.Remove")
		check(t, os.Rename(file+".moved", file))
		start(t, cfg, new(text)).expect(want)
	})
}

func TestPanicStopsReplicaUntilMachineIsCorrected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := filled(t)
		r := start(t, cfg, &text{onApply: func(command string) { panic("cannot apply " + command) }})
		if _, err := r.Propose(testContext(t), []byte("c")); !errors.Is(err, node.ErrOutcomeUnknown) {
			t.Errorf("Propose: %v", err)
		}
		wantError(t, r.failure(), "Apply of the state machine panicked: cannot apply c", "replica_test.go")
		wantError(t, r.Read(t.Context(), nil), "cannot apply c")
		start(t, cfg, new(text)).expect("abc") // without Close: the directory is unlocked already
	})
}

func TestForeignDataDirectoryIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := filled(t)
		other := cfg
		other.ID = 2
		_, err := Replicate(t.Context(), inMemory(other), new(text))
		wantError(t, err, "start it as node 1", "Config.ID")

		files := func() map[string]time.Time {
			all := map[string]time.Time{}
			check(t, filepath.Walk(cfg.DataDir, func(path string, info fs.FileInfo, err error) error {
				if err == nil {
					all[path] = info.ModTime()
				}
				return err
			}))
			return all
		}
		state := filepath.Join(cfg.DataDir, "state")
		for _, becomeStore := range []func() error{func() error { return os.Remove(state) }, func() error { return os.Mkdir(state, 0o700) }} {
			check(t, becomeStore())
			before := files()
			_, err = Replicate(t.Context(), inMemory(cfg), new(text))
			wantError(t, err, "belongs to balsa serve")
			if !maps.EqualFunc(before, files(), time.Time.Equal) {
				t.Error("the directory was changed")
			}
		}
	})
}
