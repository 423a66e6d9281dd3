package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"balsa/raft"
	"balsa/raft/platform"
)

// accept accepts connections until the transport is closed. After an error it waits and
// continues: a process that has run out of file descriptors may get some back.
func (t *Transport) accept() {
	pause := backoff{min: 5 * time.Millisecond, max: time.Second}
	reported := false
	for {
		nc, err := t.config.Listener.Accept()
		switch {
		case t.ctx.Err() != nil:
			if err == nil {
				nc.Close()
			}
			return
		case errors.Is(err, net.ErrClosed):
			t.log.Error("the rpc listener was closed unexpectedly; no peer can connect to this node until it is restarted", "error", err)
			return
		case err != nil:
			if !reported {
				t.log.Warn("cannot accept connections from peers; trying again; check the limit on open files", "error", err)
				reported = true
			}
			timer := time.NewTimer(pause.delay())
			select {
			case <-timer.C:
			case <-t.ctx.Done():
				timer.Stop()
			}
			continue
		}
		pause.reset()
		reported = false
		t.inbound.beginHandshake(nc, t.limits.Handshakes)
		if !t.start(func() { t.receive(nc) }) {
			nc.Close()
		}
	}
}

func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		platform.IsErrno(err, syscall.ECONNRESET) || platform.IsErrno(err, syscall.EPIPE)
}

// receive serves one incoming connection until it ends.
func (t *Transport) receive(tcp net.Conn) {
	defer context.AfterFunc(t.ctx, func() { tcp.Close() })()
	defer tcp.Close()
	defer t.inbound.endHandshake(tcp)
	nc, h, err := t.handshake(tcp)
	if refusal, refused := errors.AsType[*Refusal](err); refused {
		callsMember := h.from.Cluster != [16]byte{} && !h.class.isQuestion()
		if refusal.Code == WrongCluster && callsMember && t.config.OnWrongCluster != nil {
			t.config.OnWrongCluster(h.from)
		}
		t.rejectPeer(nc, h, refusal)
		return
	}
	if err != nil {
		if errors.Is(err, net.ErrClosed) { // by beginHandshake
			err = fmt.Errorf("the maximum of %d handshakes are in progress; a node will try again, "+
				"but if this repeats, check which processes connect to this port", t.limits.Handshakes)
		}
		level := slog.LevelWarn
		if isClosedByPeer(err) {
			level = slog.LevelDebug // a TCP health check, or a node that was stopping
		}
		if t.ctx.Err() == nil {
			t.refused.add(t.log, level, nc.RemoteAddr(), raft.None, "handshake failed", "error", err)
		}
		return
	}
	in := newInbound(t, nc, h)
	if refusal := t.inbound.admit(in, t.limits); refusal != nil {
		t.rejectPeer(nc, h, refusal)
		in.fail(refusal)
		return
	}
	t.inbound.endHandshake(tcp)
	member, known := t.config.IsMember(in.peer)
	if !in.class.isQuestion() && known && !member && t.refused.shouldLog(rejection{node: in.peer.Node}, time.Now()) {
		// It may know newer members (§6). If it does not, an operator needs its address.
		t.log.Info("a node that is not a member has connected", "remote", nc.RemoteAddr().String(), "peer", in.peer.Node)
	}
	in.serve()
	t.inbound.remove(in)
}

// handshake reads and checks the hello of an incoming connection. The answer is sent by
// acceptPeer or rejectPeer, over the connection that handshake returns.
func (t *Transport) handshake(tcp net.Conn) (net.Conn, hello, error) {
	tcp.SetDeadline(time.Now().Add(t.limits.Handshake))
	nc, err := t.secure(tcp, tls.Server)
	if first, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		refusal := checkMagic(first.RecordHeader)
		if refusal == nil {
			refusal = refuse(WrongCertificate, "node %s uses TLS, and the node that connects to it does not; give that one its certificates, too", t.config.Node)
		}
		return nc, hello{}, refusal
	}
	if err != nil {
		return nc, hello{}, explainTLS(err)
	}
	h, err := receiveHello(nc)
	if err != nil {
		return nc, hello{}, err
	}
	refusal := checkCertificate(nc, h.from.Node)
	if refusal == nil {
		refusal = t.checkHello(h, t.identity())
	}
	if refusal != nil {
		return nc, h, refusal
	}
	return nc, h, nil
}

// acceptPeer completes the handshake and removes its deadline. From now on, the
// deadlines of the connection class apply.
func (t *Transport) acceptPeer(nc net.Conn) error {
	_, err := nc.Write(answer{code: accepted, from: t.identity()}.encode())
	return errors.Join(err, nc.SetDeadline(time.Time{}))
}

// rejectPeer sends the reason for a rejection. Then it reads some of the data that the
// peer may still be sending: if a connection is closed with unread data, the kernel
// resets it, and the peer might never receive the answer.
func (t *Transport) rejectPeer(nc net.Conn, h hello, refusal *Refusal) {
	t.refused.add(t.log, refusal.level(), nc.RemoteAddr(), h.from.Node, refusal.Code.Error(), "remedy", refusal.Message)
	reply := answer{code: refusal.Code, from: t.identity(), message: refusal.Message}.encode()
	if refusal.Code == NotBalsa {
		reply = httpRefusal(refusal.Message)
	}
	if _, err := nc.Write(reply); err != nil {
		return
	}
	if half, ok := nc.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
		io.CopyN(io.Discard, nc, 4<<10)
	}
}

// httpRefusal is the answer to a process that is not a node, and so is most likely a client with the wrong port.
// The problem type not-ready tells the client that nothing was written, so it can try its other addresses.
func httpRefusal(message string) []byte {
	const header = "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/problem+json\r\nConnection: close\r\n"
	body := fmt.Sprintf(`{"type":"/problems/not-ready","title":"Not ready","status":503,"detail":%q}`+"\n", message)
	return fmt.Appendf(nil, "%sContent-Length: %d\r\n\r\n%s", header, len(body), body)
}

// inboundConnections holds the connections that other nodes have made to this one.
type inboundConnections struct {
	mu sync.Mutex
	// unknown contains the connections whose handshake is not complete, and the host that each
	// comes from.
	unknown map[net.Conn]string
	// known contains the others, oldest first.
	known []*inbound
}

// beginHandshake adds a connection whose handshake begins. If there are too many, one of the
// host with the most is closed. So a host that opens thousands of connections per second does
// not keep out the others. A random one is closed, not the oldest: if a peer runs on the same
// host, it completes some of its handshakes.
func (a *inboundConnections) beginHandshake(nc net.Conn, limit int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.unknown) >= limit {
		count := make(map[string]int)
		var victim net.Conn
		for other, host := range a.unknown { // in random order
			if count[host]++; victim == nil || count[host] > count[a.unknown[victim]] {
				victim = other
			}
		}
		victim.Close()
		delete(a.unknown, victim)
	}
	if a.unknown == nil {
		a.unknown = make(map[net.Conn]string)
	}
	a.unknown[nc] = hostOf(nc.RemoteAddr())
}

// endHandshake removes a connection that beginHandshake added. It may be called more
// than once.
func (a *inboundConnections) endHandshake(nc net.Conn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.unknown, nc)
}

// admit adds a connection, unless there are too many. A peer has at most one connection
// each for Raft messages, commands and snapshots. A newer one replaces the older, which
// may be half open after a power failure of the peer.
func (a *inboundConnections) admit(in *inbound, limits Limits) *Refusal {
	a.mu.Lock()
	defer a.mu.Unlock()
	fromPeer := 0
	var older *inbound
	for _, other := range a.known {
		switch {
		case other.peer.Node != in.peer.Node:
		case other.class == in.class && !in.class.isQuestion():
			older = other
		default:
			fromPeer++
		}
	}
	if fromPeer >= limits.ConnectionsPerPeer {
		return refuse(TooManyConnections, "node %s already has %d connections from node %s; check that only one process runs with that ID",
			in.t.config.Node, fromPeer, in.peer.Node)
	}
	if older != nil {
		a.delete(older)
		older.fail(errReplaced)
		in.t.closeUnused(in.peer.Node)
	}
	if refusal := a.makePlace(in); refusal != nil {
		return refusal
	}
	a.known = append(a.known, in)
	return nil
}

func (a *inboundConnections) delete(in *inbound) {
	a.known = slices.DeleteFunc(a.known, func(other *inbound) bool { return other == in })
}

// remove removes a connection that admit added.
func (a *inboundConnections) remove(in *inbound) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.delete(in)
}

func (a *inboundConnections) count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.known)
}
