// Command ceiling does only the work that no replicated store can avoid.
package main

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"balsa/cmd/balsa-compare/internal/server"
)

func main() { server.Main(run) }

// ceilingNode is not a database: it does only what every replicated store has to do for a write.
// It parses a request, stores the write on the disks of a majority, and sends a response. Node
// 1 always leads. There are no elections, no recovery, and reads are local.
type ceilingNode struct {
	state server.State
	mu    sync.Mutex
	next  *batch        // collects writes while the previous batch is written
	ready chan struct{} // next is not empty
}

// batch is a group of writes with one fsync.
type batch struct {
	data    []byte
	copies  atomic.Int32
	durable chan struct{} // closed when a majority has stored the batch
}

func newBatch() *batch { return &batch{durable: make(chan struct{})} }

func (b *batch) stored() {
	if b.copies.Add(1) == server.Nodes/2+1 {
		close(b.durable)
	}
}

func run(n server.Node) error {
	log, err := openDiskLog(n.Directory)
	if err != nil {
		return err
	}
	if n.ID != 1 {
		go func() { server.Exit(followCeiling(n.Peer[n.ID-1], log)) }()
		return server.Serve(n.API[n.ID-1], follower{})
	}
	c := &ceilingNode{next: newBatch(), ready: make(chan struct{}, 1)}
	var followers []chan *batch
	for _, address := range n.Peer[1:] {
		queue := make(chan *batch, 1000)
		followers = append(followers, queue)
		go func() { server.Exit(replicate(address, queue)) }()
	}
	go func() { server.Exit(c.writeBatches(log, followers)) }()
	return server.Serve(n.API[0], c)
}

func (c *ceilingNode) Write(key, value string) error {
	entry := server.Command(key, value)
	c.mu.Lock()
	b := c.next
	b.data = append(b.data, entry...)
	c.mu.Unlock()
	select {
	case c.ready <- struct{}{}:
	default: // it is already known
	}
	<-b.durable
	c.state.Apply(entry)
	return nil
}

func (c *ceilingNode) Read(key string) (string, error) { return c.state.Get(key), nil }
func (c *ceilingNode) IsLeader() bool                  { return true }

// writeBatches sends each batch to the followers, and writes it to the leader's disk meanwhile.
func (c *ceilingNode) writeBatches(log *diskLog, followers []chan *batch) error {
	for range c.ready {
		c.mu.Lock()
		b := c.next
		c.next = newBatch()
		c.mu.Unlock()
		if len(b.data) == 0 {
			continue // the previous batch contained the write
		}
		for _, queue := range followers {
			queue <- b
		}
		if err := log.append(b.data); err != nil {
			return err
		}
		b.stored()
	}
	return nil
}

// replicate sends all batches that wait to one follower, together.
func replicate(address string, queue chan *batch) error {
	conn, err := net.Dial("tcp", address)
	for ; err != nil; conn, err = net.Dial("tcp", address) {
		time.Sleep(10 * time.Millisecond) // it is still starting
	}
	for b := range queue {
		batches, message := []*batch{b}, append(make([]byte, 4), b.data...)
		for range len(queue) {
			b := <-queue
			batches, message = append(batches, b), append(message, b.data...)
		}
		binary.BigEndian.PutUint32(message, uint32(len(message)-4))
		if _, err := conn.Write(message); err != nil {
			return err
		}
		if _, err := io.ReadFull(conn, message[:1]); err != nil {
			return err
		}
		for _, b := range batches {
			b.stored()
		}
	}
	return nil
}

// followCeiling stores each message of the leader, and acknowledges it with one byte.
func followCeiling(address string, log *diskLog) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	for {
		var length [4]byte
		if _, err := io.ReadFull(conn, length[:]); err != nil {
			return err
		}
		data := make([]byte, binary.BigEndian.Uint32(length[:]))
		if _, err := io.ReadFull(conn, data); err != nil {
			return err
		}
		if err := log.append(data); err != nil {
			return err
		}
		if _, err := conn.Write(length[:1]); err != nil {
			return err
		}
	}
}

// follower rejects all requests of clients.
type follower struct{}

var errFollower = errors.New("this node does not lead: send the request to node 1")

func (follower) Write(string, string) error  { return errFollower }
func (follower) Read(string) (string, error) { return "", errFollower }
func (follower) IsLeader() bool              { return false }

// diskLog is a file that already has its full size, so that a sync writes only the data. At
// the end, it starts again from the beginning.
type diskLog struct {
	file   *os.File
	offset int64
}

const diskLogSize = 32 << 20

func openDiskLog(directory string) (*diskLog, error) {
	file, err := os.Create(filepath.Join(directory, "log"))
	if err != nil {
		return nil, err
	}
	if _, err := file.Write(make([]byte, diskLogSize)); err != nil {
		return nil, err
	}
	return &diskLog{file: file}, file.Sync()
}

func (l *diskLog) append(data []byte) error {
	if l.offset+int64(len(data)) > diskLogSize {
		l.offset = 0
	}
	if _, err := l.file.WriteAt(data, l.offset); err != nil {
		return err
	}
	l.offset += int64(len(data))
	return syscall.Fdatasync(int(l.file.Fd()))
}
