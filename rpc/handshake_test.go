package rpc

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"balsa/raft"
)

// TestHandshakeBytes detects changes of the handshake format, which nodes with other
// versions must be able to read.
func TestHandshakeBytes(t *testing.T) {
	h := hello{class: classCommands, to: 7, from: Identity{
		Cluster: [16]byte{1, 2, 3}, Node: 0x0102, Instance: raft.InstanceID{15: 0xff},
	}}
	want := "424c5341" + "0200" + "02" + "01020300000000000000000000000000" +
		"0201000000000000" + "000000000000000000000000000000ff" + "0700000000000000" + "17ac2ec3"
	if got := hex.EncodeToString(h.encode()); got != want {
		t.Errorf("hello is\n%s, was\n%s", got, want)
	}
	a := answer{code: WrongNode, from: h.from, message: "no"}
	want = "424c5341" + "0200" + "05" + "01020300000000000000000000000000" +
		"0201000000000000" + "000000000000000000000000000000ff" + "0200" + "6e6f" + "726811a4"
	if got := hex.EncodeToString(a.encode()); got != want {
		t.Errorf("answer is\n%s, was\n%s", got, want)
	}
}

func TestHandshakeRefusals(t *testing.T) {
	wiped := func(peer Identity) error {
		if peer.Instance != instanceOf(peer.Node) {
			return &Refusal{Code: WrongInstance, Message: "node has lost its disk; remove it from the cluster first"}
		}
		return nil
	}
	unknown := func(Identity) error { return errors.New("node was removed from the cluster") }
	cluster := func(id byte) func(*Config) {
		return func(c *Config) { c.Cluster = func() [16]byte { return [16]byte{id} } }
	}
	instance := func(c *Config) { c.Instance = raft.InstanceID{0xee} }
	node := func(id raft.NodeID) func(*Config) { return func(c *Config) { c.Node = id } }
	admit := func(f func(Identity) error) func(*Config) { return func(c *Config) { c.Admit = f } }
	nothing := func(*Config) {}

	for _, tt := range []struct {
		name             string
		dialler, dialled func(*Config)
		want             RefusalCode
		message          string
	}{
		{"another cluster", cluster(1), cluster(2), WrongCluster, "set its data directory aside"},
		{"dialler has no cluster", cluster(0), cluster(2), WrongCluster, "no cluster yet"},
		{"dialled has no cluster", cluster(1), cluster(0), WrongCluster, "no cluster yet"},
		{"neither has a cluster", cluster(0), cluster(0), WrongCluster, "no cluster yet"},
		{"another node at the address", nothing, node(3), WrongNode, "this is node n3, not node n2"},
		{"the same ID twice", nothing, node(1), DuplicateID, "its own"},
		{"itself", nothing, func(c *Config) { c.Node, c.Instance = 1, instanceOf(1) }, SelfConnection, "connected to itself"},
		{"dialler was wiped", instance, admit(wiped), WrongInstance, "lost its disk"},
		{"dialled was wiped", admit(wiped), instance, WrongInstance, "lost its disk"},
		{"not admitted", nothing, admit(unknown), NotAdmitted, "removed from the cluster"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newDirectory()
			b := start(t, d, 2, &host{}, tt.dialled)
			a := start(t, d, 1, &host{}, tt.dialler)
			_, sent, err := a.Forward(t.Context(), 2, []byte("x"))
			refusal, ok := errors.AsType[*Refusal](err)
			if !ok || sent || !errors.Is(err, tt.want) || !errors.Is(err, ErrUnreachable) {
				t.Fatalf("Forward: sent %v, %v; want %q", sent, err, tt.want)
			}
			if !strings.Contains(refusal.Message, tt.message) || refusal.Peer.Node != b.config.Node {
				t.Errorf("refused by %s: %q", refusal.Peer, refusal.Message)
			}
			eventually(t, "the host is told", func() bool { return slices.Equal(a.host.refusals(), []RefusalCode{tt.want}) })

			a.Send([]raft.Message{numberedMessage(1, 2, 1)})
			eventually(t, "Raft messages do not get through either", func() bool {
				return a.Stats().Peers[2].MessagesDropped == 1
			})
			if got := a.host.losses(); len(got) != 0 {
				t.Errorf("a refusal was reported as a loss of %v", got)
			}
		})
	}
}

func TestRefusalIsReportedOncePerChange(t *testing.T) {
	d := newDirectory()
	var cluster atomic.Pointer[[16]byte]
	cluster.Store(&[16]byte{0xbb})
	b := start(t, d, 2, &host{}, func(c *Config) { c.Cluster = func() [16]byte { return *cluster.Load() } })
	a := start(t, d, 1, &host{})
	retry := func() {
		before := b.Stats().RefusedConnections
		eventually(t, "more attempts", func() bool {
			a.Send([]raft.Message{numberedMessage(1, 2, 1)})
			return b.Stats().RefusedConnections >= before+5
		})
	}
	retry()
	if got := a.host.refusals(); !slices.Equal(got, []RefusalCode{WrongCluster}) {
		t.Errorf("reported %v, want one report", got)
	}
	if n := b.logs.count("rejected a connection"); n != 1 {
		t.Errorf("the rejecting side logged %d lines, want 1", n)
	}

	cluster.Store(&testCluster)
	sendUntil(t, a, b, 2)
	cluster.Store(&[16]byte{0xbb})
	b.inbound.failAll()
	retry()
	if got := a.host.refusals(); !slices.Equal(got, []RefusalCode{WrongCluster, WrongCluster}) {
		t.Errorf("reported %v, want a second report after it had worked", got)
	}
}

// failAll breaks every incoming connection.
func (a *inboundConnections) failAll() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, in := range a.known {
		in.fail(errors.New("broken by the test"))
	}
}

func TestConnectionFromOtherProtocol(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{}, withTLS(nil))
	good := hello{class: classRaft, from: identityOf(2), to: 1}.encode()
	damaged := slices.Clone(good)
	damaged[20] ^= 1
	later := slices.Clone(good)
	binary.LittleEndian.PutUint16(later[4:], protocolVersion+1)
	noNode := hello{class: classRaft, to: 1, from: Identity{Cluster: testCluster, Instance: instanceOf(2)}}.encode()
	noInstance := hello{class: classRaft, to: 1, from: Identity{Cluster: testCluster, Node: 2}}.encode()
	unknown := hello{class: 9, from: identityOf(2), to: 1}.encode()

	for _, tt := range []struct {
		name string
		send []byte
		want RefusalCode
	}{
		{"TLS", append([]byte{22, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3}, make([]byte, 500)...), WrongCertificate},
		{"a later version with a longer hello", append(later, make([]byte, 1000)...), WrongVersion},
		{"a flipped bit", damaged, Malformed},
		{"no node ID", noNode, Malformed},
		{"no instance ID", noInstance, Malformed},
		{"an unknown class", unknown, WrongVersion},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := rawDial(t, a.addr)
			c.send(tt.send)
			got, err := readAnswer(c)
			if err != nil || got.code != tt.want || got.message == "" {
				t.Fatalf("answer %+v, %v; want %q", got, err, tt.want)
			}
			c.CloseWrite()
			if _, err := c.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("after the answer: %v, want an orderly end", err)
			}
		})
	}
}

func TestHTTPClientCanReadRefusal(t *testing.T) {
	c := rawDial(t, start(t, newDirectory(), 1, &host{}, withTLS(nil)).addr)
	c.send([]byte("GET / HTTP/1.1\r\nHost: balsa\r\n\r\n"))
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), "API port") {
		t.Errorf("%s with %q, %v", response.Status, body, err)
	}
}

// CloseWrite closes the sending half of the hostile side.
func (c *rawConn) CloseWrite() { c.Conn.(*net.TCPConn).CloseWrite() }

func TestDialingOtherProtocol(t *testing.T) {
	for _, tt := range []struct {
		name   string
		answer []byte
		want   error
	}{
		{"HTTP", []byte("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"), NotBalsa},
		{"a damaged answer", func() []byte {
			b := answer{code: accepted, from: identityOf(2)}.encode()
			b[8] ^= 1
			return b
		}(), Malformed},
		{"an endless message", func() []byte {
			b := answer{code: NotAdmitted, from: identityOf(2)}.encode()
			binary.LittleEndian.PutUint16(b[47:], 60000)
			return append(b, make([]byte, 60000)...)
		}(), Malformed},
		{"a polite impostor", answer{code: accepted, from: identityOf(3)}.encode(), WrongNode},
		{"an impostor of another cluster", answer{code: accepted, from: Identity{Cluster: [16]byte{9}, Node: 2}}.encode(), WrongCluster},
		{"nothing", nil, ErrUnreachable},
	} {
		t.Run(tt.name, func(t *testing.T) {
			l := listenLoopback(t)
			defer l.Close()
			go func() {
				for {
					nc, err := l.Accept()
					if err != nil {
						return
					}
					go func() {
						defer nc.Close()
						io.ReadFull(nc, make([]byte, helloSize))
						nc.Write(tt.answer)
					}()
				}
			}()
			d := newDirectory()
			d.set(2, l.Addr().String())
			a := start(t, d, 1, &host{}, withTLS(nil))
			if _, sent, err := a.Forward(t.Context(), 2, nil); sent || !errors.Is(err, tt.want) {
				t.Errorf("sent %v, %v; want %v", sent, err, tt.want)
			}
		})
	}
}

func TestRefusalMessagesAreSanitized(t *testing.T) {
	b := answer{code: NotAdmitted, message: "a\x1b[31m\nb\xffc"}.encode()
	got, err := readAnswer(bytes.NewReader(b))
	if err != nil || got.message != "a [31m b?c" {
		t.Errorf("%q, %v", got.message, err)
	}
	long := answer{code: NotAdmitted, message: strings.Repeat("é", 400)}
	if got, err := readAnswer(bytes.NewReader(long.encode())); err != nil || got.message != strings.Repeat("é", 256) {
		t.Errorf("a long message came back as %d bytes, %v", len(got.message), err)
	}
}

func TestRefusalCodesAreErrors(t *testing.T) {
	err := fmt.Errorf("cannot join: %w", refuse(WrongCluster, "use %s", "another"))
	if !errors.Is(err, WrongCluster) || errors.Is(err, WrongNode) {
		t.Error("errors.Is does not tell the codes apart")
	}
	seen := make(map[string]bool)
	for code := accepted; code <= WrongCertificate; code++ {
		if seen[code.Error()] {
			t.Errorf("two codes are called %q", code.Error())
		}
		seen[code.Error()] = true
	}
}

func FuzzHello(f *testing.F) {
	good := hello{class: classRaft, from: identityOf(2), to: 1}.encode()
	f.Add(good)
	f.Add(good[:20])
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Add(hello{}.encode())
	// Found by the fuzzer:
	f.Add([]byte("BLSA&\x00"))
	f.Add([]byte("BLSA\x01\x00\x01\xc1\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x1d\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x01\x00\xa7-\xb7\x05"))
	f.Add([]byte(""))
	f.Add([]byte("BLSA\x03\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := receiveHello(bytes.NewReader(b))
		if err == nil && !bytes.Equal(h.encode(), b[:helloSize]) {
			t.Errorf("%x was read as %+v", b, h)
		}
	})
}

func FuzzAnswer(f *testing.F) {
	f.Add(answer{code: accepted, from: identityOf(2)}.encode())
	f.Add(answer{code: WrongCluster, from: identityOf(2), message: "join them"}.encode())
	f.Add([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
	// Found by the fuzzer:
	f.Add([]byte("BLSA\x01\x0f\x00\xc1\x00\x00\x00\x00\x00\x00\xf5\x00\x00\x02\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x1d\x02\x00\x00\x10\x00\x00\x00\x00\x00\x00\x00\x00\x0e\x0e\x0e\x0e\x0e"))
	f.Add([]byte("BLSA\x01\x00\x04\xc1\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00joi\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x1d\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\t\x00"))
	f.Add([]byte("0"))
	f.Add([]byte("BLSA\x01\x00"))
	f.Add([]byte("BLSA\x01\x00\x00\xc1\x00\x00\x00\x00\x00\x00\xf5\x00\x00\x00\x00\x00\x00\x00\x00\x02\xf7\x00\x00\x00\x00\x00\x00\x1d\x02\x00\x00\x10\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xb3\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := readAnswer(bytes.NewReader(b))
		if err == nil && len(a.message) > 3*maxRefusalMessage {
			t.Errorf("a message of %d bytes", len(a.message))
		}
	})
}
