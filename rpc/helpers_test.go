package rpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/rpc/certs"
	"balsa/rpc/ports"
	"balsa/rpc/ports/portstest"
)

// testTimeout is how long a test waits for an expected event. Only a failing test waits
// that long.
const testTimeout = time.Minute

var testCluster = [16]byte{0xc1}

// useTLS switches on TLS in all tests and benchmarks that do not configure it themselves.
var useTLS = level.Pick(false, false, true)

// testCertificates contains a configuration for each node, if useTLS is set.
var testCertificates struct {
	mu    sync.Mutex
	nodes map[raft.NodeID]*tls.Config
	dir   string
}

// testTLS returns the configuration of a node, or nil without useTLS.
func testTLS(t testing.TB, id raft.NodeID) *tls.Config {
	t.Helper()
	if !useTLS {
		return nil
	}
	c := &testCertificates
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes[id] == nil {
		c.nodes[id] = authority{t, c.dir}.node(id)
	}
	return c.nodes[id]
}

func TestMain(m *testing.M) {
	os.Exit(runTests(m))
}

func runTests(m *testing.M) int {
	c := &testCertificates
	if useTLS {
		var err error
		c.nodes = make(map[raft.NodeID]*tls.Config)
		if c.dir, err = os.MkdirTemp("", "balsa-rpc-"); err == nil {
			err = certs.CreateCA(c.dir)
		}
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(c.dir)
	}
	return m.Run()
}

// eventually waits until a condition holds.
func eventually(t testing.TB, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(testTimeout)
	for !condition() {
		if time.Now().After(deadline) {
			t.Fatalf("never happened: %s", what)
		}
		runtime.Gosched()
		<-time.After(time.Millisecond)
	}
}

// receive waits until a channel is ready or closed.
func receive[T any](t testing.TB, what string, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(testTimeout):
		t.Fatalf("never happened: %s", what)
		panic("unreachable")
	}
}

// host is a Handler that calls functions and records the delivered messages.
type host struct {
	deliver   func([]raft.Message)
	execute   func(context.Context, []byte) []byte
	bootstrap func(plan []byte) []byte
	admission func(Identity) Admission
	report    []byte
	snapshotStore

	mu       sync.Mutex
	received []raft.Message
	lost     []raft.NodeID
	refused  []RefusalCode
}

func (h *host) Deliver(messages []raft.Message) {
	if h.deliver != nil {
		h.deliver(messages)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.received = append(h.received, messages...)
}

func (h *host) Execute(ctx context.Context, command []byte) []byte {
	if h.execute == nil {
		return append([]byte("did "), command...)
	}
	return h.execute(ctx, command)
}

func (h *host) ChangeMembers(ctx context.Context, request []byte) []byte {
	return append([]byte("changed "), request...)
}

func (h *host) Bootstrap(_ context.Context, plan []byte) []byte {
	if h.bootstrap == nil {
		return nil
	}
	return h.bootstrap(plan)
}

func (h *host) Report(context.Context) []byte { return h.report }

func (h *host) Admission(from Identity) Admission {
	if h.admission == nil {
		return Admission{}
	}
	return h.admission(from)
}

// ids returns the IDs of the delivered ReadIndex messages, in order.
func (h *host) ids() []uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	var ids []uint64
	for _, m := range h.received {
		ids = append(ids, m.Body.(*raft.ReadIndex).ID)
	}
	return ids
}

func (h *host) has(id uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.received {
		if r, ok := m.Body.(*raft.ReadIndex); ok && r.ID == id {
			return true
		}
	}
	return false
}

func (h *host) losses() []raft.NodeID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]raft.NodeID(nil), h.lost...)
}

func (h *host) refusals() []RefusalCode {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]RefusalCode(nil), h.refused...)
}

// directory is the Resolver of a test's nodes.
type directory struct {
	mu    sync.Mutex
	addrs map[raft.NodeID]string
}

func newDirectory() *directory { return &directory{addrs: make(map[raft.NodeID]string)} }

func (d *directory) set(id raft.NodeID, addr string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.addrs[id] = addr
}

func (d *directory) resolve(id raft.NodeID) []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if addr, ok := d.addrs[id]; ok {
		return []string{addr}
	}
	return nil
}

// testNode is a transport with its host.
type testNode struct {
	*Transport
	host *host
	addr string
	logs *logBuffer
}

// instanceOf returns the default data directory ID of a test node.
func instanceOf(id raft.NodeID) raft.InstanceID { return raft.InstanceID{0x1d, byte(id)} }

func identityOf(id raft.NodeID) Identity {
	return Identity{Cluster: testCluster, Node: id, Instance: instanceOf(id)}
}

// listenLoopback opens a listener on a port that no other server gets when the listener is closed.
func listenLoopback(t testing.TB) net.Listener {
	t.Helper()
	l, err := Listen(t.Context(), portstest.Reserve(t, ports.Localhost))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// start starts a node, registers its address, and stops it with the test.
func start(t testing.TB, d *directory, id raft.NodeID, h *host, adjust ...func(*Config)) *testNode {
	t.Helper()
	logs := &logBuffer{}
	config := Config{
		Node:     id,
		Instance: instanceOf(id),
		Cluster:  func() [16]byte { return testCluster },
		Handler:  h,
		Resolver: d.resolve,
		OnConnectionLost: func(peer raft.NodeID) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.lost = append(h.lost, peer)
		},
		OnRefused: func(_ raft.NodeID, r *Refusal) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.refused = append(h.refused, r.Code)
		},
		Logger: slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Limits: Limits{
			Handshake: testTimeout, Stall: testTimeout, // a slow machine must not end a connection
			BackoffMin: time.Millisecond, BackoffMax: 10 * time.Millisecond,
		},
	}
	if useTLS {
		config.TLS = func() *tls.Config { return testTLS(t, config.Node) }
	}
	for _, f := range adjust {
		f(&config)
	}
	if config.Listener == nil {
		config.Listener = listenLoopback(t)
	}
	tr, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tr.Close() })
	addr := config.Listener.Addr().String()
	d.set(id, addr)
	return &testNode{Transport: tr, host: h, addr: addr, logs: logs}
}

// logBuffer collects a log.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) count(s string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.buf.String(), s)
}

// numberedMessage returns a small message that can be identified by its ID.
func numberedMessage(from, to raft.NodeID, id uint64) raft.Message {
	return raft.Message{From: from, To: to, Term: 1, Body: &raft.ReadIndex{ID: id}}
}

// sendUntil repeats a message until one has arrived, as Raft does.
func sendUntil(t testing.TB, from *testNode, to *testNode, id uint64) {
	t.Helper()
	eventually(t, "message arrives", func() bool {
		from.Send([]raft.Message{numberedMessage(from.config.Node, to.config.Node, id)})
		return to.host.has(id)
	})
}

// rawConn is a connection on which the test sends and reads raw bytes.
type rawConn struct {
	net.Conn
	t testing.TB
}

// rawDial connects to a node without a handshake, and without TLS.
func rawDial(t testing.TB, addr string) *rawConn {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(testTimeout))
	return &rawConn{Conn: nc, t: t}
}

// rawHello connects and performs the handshake.
func rawHello(t testing.TB, addr string, h hello) *rawConn {
	t.Helper()
	c, a := rawAnswer(t, addr, h)
	if a.code != accepted {
		t.Fatalf("handshake: %+v", a)
	}
	return c
}

// rawAnswer connects, sends a hello and returns the answer.
func rawAnswer(t testing.TB, addr string, h hello) (*rawConn, answer) {
	t.Helper()
	c := rawDial(t, addr)
	if config := testTLS(t, h.from.Node); config != nil {
		c.Conn = tls.Client(c.Conn, config)
	}
	c.send(h.encode())
	a, err := readAnswer(c)
	if err != nil {
		t.Fatal(err)
	}
	return c, a
}

func (c *rawConn) send(b []byte) {
	c.t.Helper()
	if _, err := c.Write(b); err != nil {
		c.t.Fatal(err)
	}
}

// isCutOff waits until the other side has closed the connection, and ignores what it
// sends before.
func (c *rawConn) isCutOff() bool {
	_, err := io.Copy(io.Discard, c)
	timeout, ok := err.(net.Error)
	return !ok || !timeout.Timeout()
}

// rawServer accepts connections, performs the handshake as the given node, and passes
// each connection to serve.
func rawServer(t testing.TB, as Identity, serve func(net.Conn)) (addr string) {
	t.Helper()
	l, config := listenLoopback(t), testTLS(t, as.Node)
	var running sync.WaitGroup
	t.Cleanup(func() { l.Close(); running.Wait() })
	running.Go(func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { nc.Close() })
			if config != nil {
				nc = tls.Server(nc, config)
			}
			running.Go(func() {
				if _, err := receiveHello(nc); err == nil {
					nc.Write(answer{code: accepted, from: as}.encode())
					serve(nc)
				}
			})
		}
	})
	return l.Addr().String()
}

func mustFrame(t testing.TB, kind frameKind, sequence uint64, content any) []byte {
	t.Helper()
	b, err := appendFrame(nil, kind, sequence, 64<<20, content)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
