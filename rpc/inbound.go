package rpc

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	netrpc "net/rpc"
	"os"
	"runtime/debug"
	"time"

	"balsa/raft"
)

// inbound is a connection that a peer has opened, after the handshake.
type inbound struct {
	*conn
	t     *Transport
	class class
	// open is set if the class is classRaft.
	open *openCalls
}

func newInbound(t *Transport, nc net.Conn, h hello) *inbound {
	in := &inbound{conn: newConn(t.ctx, nc, h.from, t.limits.stallTimeout(h.class)), t: t, class: h.class}
	in.tcp.isMember = func() bool {
		member, _ := t.config.IsMember(h.from)
		return member
	}
	if h.class == classRaft {
		in.open = newOpenCalls(in.writer)
	}
	return in
}

// serve handles the calls of the peer until the connection breaks. Each connection has
// its own net/rpc server with the one service of its class. So the peer cannot call
// anything else, and the methods know which peer calls them.
func (in *inbound) serve() {
	defer in.logProtocolError()
	if err := in.t.acceptPeer(in.nc); err != nil {
		in.fail(err)
		return
	}
	p, _ := protocolOf(in.class)
	server := netrpc.NewServer()
	codec := newServerCodec(in.conn, p)
	codec.received = func(bytes int) { in.t.received.bytes.Add(uint64(bytes)) }
	if !in.class.isQuestion() {
		defer in.t.track(in.conn)()
		codec.reader.receiving = in.reportProgress
		in.t.running.Go(codec.writer.run)
	}
	switch in.class {
	case classRaft:
		in.register(server, p, raftService{in})
		in.t.links.up(in.peer.Node)
		in.resetBackoff()
		// Handle one request at a time: ServeCodec would start a goroutine for each.
		codec.open = in.open
		defer in.open.timer.Stop()
		for server.ServeRequest(codec) == nil {
		}
		in.fail(io.EOF)
		in.t.connectionLost(in.peer.Node, in.cause())
	case classCommands:
		in.register(server, p, commandService{in})
		in.resetBackoff()
		codec.inflight = newInflightLimit(in.t.limits.Commands+in.t.limits.ReservedCommands, commandBytes)
		server.ServeCodec(codec)
	case classSnapshot:
		in.register(server, p, &snapshotService{in: in})
		codec.reader.idle, codec.reader.reuse = in.tcp.stall, true
		for server.ServeRequest(codec) == nil { // one at a time here, too
		}
	case classQuestion, classReport:
		if in.class == classQuestion {
			in.register(server, p, questionService{in})
		} else {
			in.register(server, p, reportService{in})
		}
		codec.reader.idle = in.t.limits.Stall
		if server.ServeRequest(codec) == nil {
			codec.writer.flush()
		}
	}
	in.fail(io.EOF)
}

// reportProgress tells the peer and the host that a part of a request has arrived. That keeps the host from starting
// an election, so it is told only for the stall timeout: a leader that needs longer for one frame should be replaced.
func (in *inbound) reportProgress(elapsed time.Duration) {
	_ = in.writer.put(frameProgress, 0, 0, &struct{}{}) // a full buffer has replies, which show progress
	if in.class == classRaft && in.t.config.OnReceiving != nil && elapsed < in.tcp.stall {
		in.t.config.OnReceiving(in.peer.Node)
	}
}

func (in *inbound) register(server *netrpc.Server, p protocol, service any) {
	if err := server.RegisterName(p.service, service); err != nil {
		panic(fmt.Sprintf("rpc: %s is not a net/rpc service: %v", p.service, err))
	}
}

// resetBackoff ends the pause before the next attempt to connect to this peer.
func (in *inbound) resetBackoff() {
	if p := in.t.knownPeer(in.peer.Node); p != nil {
		p.resetBackoff()
	}
}

// logProtocolError logs why the connection ended, if this node rejected the peer or the
// peer violated the protocol.
func (in *inbound) logProtocolError() {
	cause := in.cause()
	if refusal := in.disconnectReason.Load(); refusal != nil {
		in.t.refused.add(in.t.log, refusal.level(), in.nc.RemoteAddr(), in.peer.Node, refusal.Code.Error(), "remedy", refusal.Message)
	} else if errors.Is(cause, errBadFrame) || errors.Is(cause, raft.ErrCorrupt) || errors.Is(cause, os.ErrDeadlineExceeded) {
		in.t.refused.add(in.t.log, slog.LevelWarn, in.nc.RemoteAddr(), in.peer.Node, "protocol error or timeout", "connection", in.class.String(), "error", cause)
	}
}

// recoverPanic is deferred by every net/rpc method, and where a reply calls the handler,
// because net/rpc does not recover from panics.
func (t *Transport) recoverPanic(c *conn, method string, err *error) {
	if what := recover(); what != nil {
		*err = fmt.Errorf("panic in %s: %v", method, what)
		t.log.Error("panic while serving a peer; its connection is closed",
			"method", method, "peer", c.peer.Node, "panic", what, "stack", string(debug.Stack()))
		c.fail(*err)
	}
}
