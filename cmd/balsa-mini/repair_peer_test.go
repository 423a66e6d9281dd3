package main

import (
	"net"
	"net/rpc"
	"slices"
	"sync"
	"time"

	"balsa/raft"
)

// peer takes the place of n2, while n3 is down. The test then decides which messages n1 receives, and
// reaches moments that three real servers rarely hit.
type peer struct {
	*repair
	n1, n2  identity
	command []byte // see copyCommand

	mu        sync.Mutex
	connected bool
	envelope  Envelope       // the latest from n1
	messages  []raft.Message // all from n1
	forwarded int            // how many writes n1 has forwarded
	behaviour behaviour
	match     raft.Index // the last entry that the peer has acknowledged
}

// behaviour is how the peer replies to n1.
type behaviour int

const (
	silent    behaviour = iota
	following           // grants votes, acknowledges entries and confirms reads
	stalled             // replies to heartbeats, so n1 keeps leading, but does none of that
)

const otherMessages = "cannot check votes and changes of leader, because your copy has changed Peer.Deliver or the fields of Envelope"

func (r *repair) replacePeers() *peer {
	r.kill(1, 2, 3) // n1 too, so that it forgets its leader
	p := &peer{repair: r}
	p.listen()
	r.start(1)
	r.waitFor("n1 to start an election", func() bool { return locked(p, &p.connected) })
	deadline := time.Now().Add(15 * time.Second) // for dozens of further elections
	r.waitFor("a message from n1", func() bool {
		if time.Now().After(deadline) {
			r.t.Skip(otherMessages)
		}
		return len(locked(p, &p.messages)) > 0
	})
	envelope := locked(p, &p.envelope)
	p.n1, p.n2 = envelope.From, envelope.To
	return p
}

// locked reads one of the fields that p.mu protects.
func locked[T any](p *peer, field *T) T {
	p.mu.Lock()
	defer p.mu.Unlock()
	return *field
}

func (p *peer) listen() {
	listener, err := net.Listen("tcp", p.rpc[2])
	if err != nil {
		p.t.Fatal(err)
	}
	var serving sync.WaitGroup
	p.t.Cleanup(func() { listener.Close(); serving.Wait() }) // n1 starts later, so it is killed first
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.mu.Lock()
			p.connected = true
			p.mu.Unlock()
			server := rpc.NewServer()
			check(server.RegisterName("Peer", procedures{p, conn}))
			serving.Go(func() { server.ServeConn(conn) })
		}
	})
}

// procedures serves one connection from n1. Package rpc ignores any fields that the reader has added.
type procedures struct {
	peer *peer
	conn net.Conn
}

func (s procedures) Deliver(envelope Envelope, _ *struct{}) error {
	m, err := raft.DecodeMessage(envelope.Message)
	if err != nil {
		return err
	}
	if reply := s.peer.receive(envelope, m); reply != nil {
		s.peer.send(m.Term, reply)
	}
	return nil
}

// Write acts like a leader that crashes before it can reply.
func (s procedures) Write(struct{ To identity }, *struct{}) error {
	s.peer.mu.Lock()
	defer s.peer.mu.Unlock()
	s.peer.forwarded++
	return s.conn.Close()
}

func (p *peer) receive(envelope Envelope, m raft.Message) (reply raft.Body) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.envelope, p.messages = envelope, append(p.messages, m)
	switch request := m.Body.(type) {
	case *raft.RequestVote:
		if p.behaviour == following {
			return &raft.RequestVoteReply{PreVote: request.PreVote, Granted: true}
		}
	case *raft.AppendEntries:
		switch p.behaviour {
		case following:
			p.match = request.Prev.Index + raft.Index(len(request.Entries))
			return &raft.AppendEntriesReply{Success: true, MatchIndex: p.match, Round: request.Round}
		case stalled:
			return acknowledge(p.match)
		}
	}
	return nil
}

func (p *peer) become(b behaviour) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.behaviour = b
}

func (p *peer) send(term raft.Term, body raft.Body) { p.sendAs(2, p.n2, term, body) }

// sendAs sends a message from the server id, which n1 will then look for at replyTo.
func (p *peer) sendAs(id raft.NodeID, replyTo identity, term raft.Term, body raft.Body) {
	conn, err := net.Dial("tcp", p.rpc[1])
	if err != nil {
		return // n1 has stopped, which the next wait reports
	}
	n1 := rpc.NewClient(conn)
	defer n1.Close()
	m := raft.Message{From: id, To: 1, Term: term, Body: body}
	// After a timeout, the message still waits for n1's loop.
	_ = call(n1, "Peer.Deliver", Envelope{From: replyTo, To: p.n1, Message: m.AppendTo(nil)}, nil, requestTimeout)
}

// latest returns n1's latest message of type B that has at least a given term and meets all conditions, or nil.
func latest[B raft.Body](p *peer, term raft.Term, conditions ...func(B) bool) (none B) {
	for _, m := range slices.Backward(locked(p, &p.messages)) {
		body, ok := m.Body.(B)
		if ok && m.Term >= term && !slices.ContainsFunc(conditions, func(meets func(B) bool) bool { return !meets(body) }) {
			return body
		}
	}
	return none
}

// restart is a power failure of n1.
func (p *peer) restart() view {
	p.kill(1)
	p.start(1)
	v := p.view(1) // first, because checkAddresses also listens for a moment
	p.waitFor("n1 to listen", func() bool {
		n1, err := dial(p.rpc[1])
		return err == nil && n1.Close() == nil
	})
	return v
}
