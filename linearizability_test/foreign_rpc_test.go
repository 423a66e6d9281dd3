package linearizability_test

import (
	"context"
	"crypto/tls"
	endian "encoding/binary"
	"encoding/json"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// sendToRPC connects to the rpc port. It sends random bytes, or a valid greeting and random
// requests.
func sendToRPC(f *foreignProcess) {
	if f.coin() {
		f.send(f.to.RPC, f.certificate(), f.bytes(64<<10))
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	peer, id, err := f.greet(ctx)
	if err != nil {
		f.to.t.Error(err)
		return
	}
	f.leaveOpen(peer)
	to := raft.NodeID(f.to.ID)
	switch f.rng.IntN(8) {
	case 0:
		_, _, _ = peer.Forward(ctx, to, f.bytes(64<<10))
	case 1:
		_, _, _ = peer.ForwardChange(ctx, to, f.bytes(1000))
	case 2:
		_, _, _ = peer.AskBootstrap(ctx, to, []string{f.to.RPC}, f.bootstrapQuestion())
	case 3:
		_, _ = peer.AskReport(ctx, to)
	case 4:
		snapshot := raft.Snapshot{Last: f.entryID()}
		offer := node.SnapshotOffer{ID: f.id(), From: id, To: to, Term: raft.Term(f.number()), Size: f.number(), Snapshot: snapshot}
		_ = peer.SendSnapshot(ctx, offer, randomSnapshot{f: f}, nil)
	default:
		var messages []raft.Message
		for range 1 + f.rng.IntN(20) {
			messages = append(messages, raft.Message{From: id, To: to, Term: raft.Term(f.number()), Body: f.body()})
		}
		peer.Send(messages)
	}
}

// greet returns a node that is not a member of the cluster. It belongs to no cluster or to
// another one, or claims to belong to this one.
func (f *foreignProcess) greet(ctx context.Context) (peer *rpc.Transport, id raft.NodeID, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // required, but its address is unknown to the nodes
	if err != nil {
		return nil, 0, err
	}
	id = raft.NodeID(foreignNode + f.rng.Uint32())
	if f.trusted {
		id = foreignNode
	}
	// The transport may dial after f has gone on to other traffic.
	cluster, seed, secure := [16]byte{}, f.rng.Uint64(), f.certificate()
	peer, err = rpc.New(rpc.Config{
		Listener: listener, Node: id, Instance: f.id(), Handler: struct{ rpc.Handler }{},
		Cluster:  func() [16]byte { return cluster },
		Resolver: func(raft.NodeID) []string { return []string{f.to.RPC} },
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if secure != nil && err == nil {
				conn = tlsConn{tls.Client(conn, secure)}
			}
			return &damagingConn{Conn: conn, rng: rand.New(rand.NewPCG(seed, 0))}, err
		},
	})
	if err != nil {
		return nil, 0, err
	}
	switch f.rng.IntN(4) {
	case 0:
	case 1:
		cluster = f.id()
	default:
		if _, who, err := peer.AskAdmission(ctx, f.to.RPC); err == nil {
			cluster = who.Cluster
		}
	}
	return peer, id, nil
}

// certificate returns the TLS configuration of foreignNode, or nil.
func (f *foreignProcess) certificate() *tls.Config {
	if !f.trusted {
		return nil
	}
	return secrets.peers[foreignNode]
}

func (f *foreignProcess) id() (id [16]byte) {
	endian.LittleEndian.PutUint64(id[:], f.rng.Uint64())
	return id
}

// bootstrapQuestion returns random bytes, the question for a node's state, or the plan of another cluster.
func (f *foreignProcess) bootstrapQuestion() []byte {
	if f.coin() {
		return f.bytes(1000)
	}
	type object = map[string]any
	var plan object
	if f.coin() {
		plan = object{"Servers": []object{{"ID": f.to.ID, "InstanceID": gossip.UUID(f.id()), "RPCAddr": f.to.RPC}}}
	}
	question, _ := json.Marshal(plan) // it has only numbers and strings
	return question
}

func (f *foreignProcess) entryID() raft.EntryID {
	return raft.EntryID{Term: raft.Term(f.number()), Index: raft.Index(f.number())}
}

// body returns a random Raft message.
func (f *foreignProcess) body() raft.Body {
	switch f.rng.IntN(7) {
	case 0:
		return &raft.RequestVote{PreVote: f.coin(), Transfer: f.coin(), LastLog: f.entryID()}
	case 1:
		return &raft.RequestVoteReply{PreVote: f.coin(), Granted: f.coin()}
	case 2:
		message := &raft.AppendEntries{Prev: f.entryID(), LeaderCommit: raft.Index(f.number()), Round: f.number(), Match: f.entryID()}
		for i := range f.rng.IntN(3) {
			next := raft.EntryID{Term: message.Prev.Term, Index: message.Prev.Index + raft.Index(i) + 1}
			message.Entries = append(message.Entries, raft.NewEntry(next, raft.EntryKind(1+f.rng.IntN(3)), f.bytes(1000)))
		}
		return message
	case 3:
		return &raft.AppendEntriesReply{
			Success: f.coin(), MatchIndex: raft.Index(f.number()), Round: f.number(),
			MatchLost: f.coin(), RejectedPrev: raft.Index(f.number()), Hint: f.entryID(),
		}
	case 4:
		return &raft.ReadIndex{ID: f.number()}
	case 5:
		return &raft.ReadIndexReply{ID: f.number(), Index: raft.Index(f.number())}
	}
	return &raft.TimeoutNow{}
}

// randomSnapshot is a snapshot with random data.
type randomSnapshot struct {
	node.SnapshotSource
	f *foreignProcess
}

func (s randomSnapshot) Seek(node.Position) error { return nil }
func (s randomSnapshot) Next() (node.Chunk, error) {
	return node.Chunk{Data: s.f.bytes(1 << 20), Last: s.f.coin()}, nil
}

// damagingConn changes a byte in some of the frames after the handshake. Half of them get a
// valid checksum. rpc/frame.go describes their layout.
type damagingConn struct {
	net.Conn
	rng     *rand.Rand
	greeted bool
}

func (c *damagingConn) Write(b []byte) (int, error) {
	const checksumAt, coveredAt = 4, 8
	if c.greeted && len(b) > coveredAt && c.rng.IntN(4) == 0 {
		b = slices.Clone(b)
		b[c.rng.IntN(len(b))] = byte(c.rng.Uint32())
		length := endian.LittleEndian.Uint32(b)
		if covered := b[coveredAt:]; uint64(length) <= uint64(len(covered)) && c.rng.IntN(2) == 0 {
			checksum := crc32.Checksum(covered[:length], crc32.MakeTable(crc32.Castagnoli))
			endian.LittleEndian.PutUint32(b[checksumAt:], checksum)
		}
	}
	c.greeted = true
	return c.Conn.Write(b)
}
