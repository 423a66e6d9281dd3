package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// Clients read and write while servers join, crash and catch up. Then Porcupine checks what they saw.
func TestLinearizable(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.start(1)
	h := &history{cluster: c, byKey: map[string][]porcupine.Operation{}}
	stopClients := h.startClients()
	defer stopClients()

	c.start(2, 3)
	c.waitForVoters(1, 2, 3)
	t.Log("n2 and n3 have joined through gossip, and vote")

	c.kill(3)
	c.waitForCompaction(1, 2)
	c.start(3)
	c.waitForLog(3, "has installed snapshot")
	t.Log("n3 was down for too long, and has installed a snapshot")

	leader := c.leader()
	c.kill(leader)
	h.waitForWrites(50)
	c.start(leader)
	c.mustRead(leader, "unused", "") // it has caught up
	t.Logf("writes have continued after the leader n%d was killed", leader)

	c.kill(1, 2, 3)
	c.start(1, 2, 3)
	h.waitForWrites(50)
	t.Log("writes have continued after all servers were killed")

	stopClients()
	checked := 0
	for key := range h.byKey {
		for id := 1; id <= 3; id++ { // these reads reveal a write that a server has lost
			c.waitFor("a final read", func() bool { return h.read(0, id, key) })
		}
		if !porcupine.CheckOperations(model, h.byKey[key]) {
			c.explain("The operations on %s are not linearizable. Open this file in a browser:\n%s",
				key, visualize(h.byKey[key], root+"/balsa-mini.html"))
		}
		checked += len(h.byKey[key])
	}
	t.Logf("Porcupine has checked %d operations on %d keys", checked, len(h.byKey))
}

// The model describes one key on a single machine. Its state is the key's value, or "" if there is none.
var model = porcupine.Model{Init: initial, Step: step}

type read struct{}

type write struct{ value string }

func initial() any { return "" }

func step(value, input, output any) (possible bool, newValue any) {
	if w, isWrite := input.(write); isWrite {
		return true, w.value
	}
	return output == value, value // a read must return the current value
}

// history records the clients' operations. Keys do not affect each other, so each is checked on its own.
type history struct {
	cluster *cluster
	clock   atomic.Int64 // only the order of requests and responses matters, so a counter will do
	writes  atomic.Int64 // how many writes have been acknowledged
	unknown atomic.Int64 // how many have an unknown outcome

	mu    sync.Mutex
	byKey map[string][]porcupine.Operation
}

const clients = 4

func (h *history) startClients() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				key := h.currentKey()
				h.write(client, 1+rand.N(3), key, fmt.Sprint(client, "-", n))
				h.read(client, 1+rand.N(3), key)
				time.Sleep(5 * time.Millisecond)
			}
		})
	}
	return func() { cancel(); running.Wait() }
}

// currentKey changes after a few writes, so that later writes do not hide a lost one. It changes sooner
// after unknown outcomes, because each of them can double the work of checking a key.
func (h *history) currentKey() string {
	return fmt.Sprint("k", h.writes.Load()/20+h.unknown.Load()/4)
}

func (h *history) write(client, server int, key, value string) {
	op := porcupine.Operation{ClientId: client, Input: write{value}, Call: h.clock.Add(1)}
	switch h.cluster.write(server, key, value) {
	case http.StatusOK:
		op.Return = h.clock.Add(1)
		h.writes.Add(1)
	case http.StatusServiceUnavailable, notSent:
		return // not written: if a read ever sees this value, the check fails
	default:
		op.Return = math.MaxInt64 // unknown: it may take effect at any later time
		h.unknown.Add(1)
	}
	h.add(key, op)
}

func (h *history) read(client, server int, key string) (answered bool) {
	call := h.clock.Add(1)
	value, answered := h.cluster.read(server, key)
	if answered {
		h.add(key, porcupine.Operation{ClientId: client, Input: read{}, Output: value, Call: call, Return: h.clock.Add(1)})
	}
	return answered
}

func (h *history) add(key string, op porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byKey[key] = append(h.byKey[key], op)
}

func (h *history) waitForWrites(n int64) {
	goal := h.writes.Load() + n
	h.cluster.waitFor("writes to succeed", func() bool { return h.writes.Load() >= goal })
}
