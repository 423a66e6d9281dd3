// Package bench implements balsa bench: it measures the throughput and latency of a cluster.
//
// Files: bench.go (sends the requests), report.go (the results, and their table).
package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"balsa/api/client"
	"balsa/api/load"
)

// Cluster is the cluster to measure.
type Cluster interface {
	// Leader returns the ID and the API address of the leader.
	Leader(ctx context.Context) (id uint64, addr string, err error)
	// Open returns a client for one node.
	Open(addr string) (*client.Client, error)
	// Explain adds a remedy to an error of a client.
	Explain(err error) error
}

// Benchmark describes the load. Most fields are flags of balsa bench.
type Benchmark struct {
	Cluster Cluster
	// Endpoints receive the requests in turn. If there are none, the leader receives all.
	Endpoints []string

	Duration, Warmup time.Duration
	Requests         int64
	ValueSize        int
	Keys             int
	ReadRatio        float64

	filler []byte // values are slices of it: they differ without the cost of generating them
}

// Run measures one value of --connections.
func (b *Benchmark) Run(ctx context.Context, connections int) (Run, error) {
	b.filler = randomLetters(b.ValueSize + 4096)
	leader, leaderAddr, err := b.Cluster.Leader(ctx)
	if err != nil {
		return Run{}, err
	}
	endpoints := []string{leaderAddr}
	if len(b.Endpoints) > 0 {
		endpoints = b.Endpoints
	}
	var clients []*client.Client
	for _, endpoint := range endpoints {
		c, err := b.Cluster.Open(endpoint)
		if err != nil {
			return Run{}, err
		}
		defer c.Close()
		clients = append(clients, c)
	}

	b.send(ctx, clients, connections, b.Warmup, 0)
	syncs, syncsErr := b.readSyncs(ctx, leaderAddr)
	began := time.Now()
	sent := b.send(ctx, clients, connections, b.Duration, b.Requests)
	elapsed := time.Since(began).Seconds()

	stats, reads, writes := sent.Stats(), sent.Latencies(load.Read), sent.Latencies(load.Write)
	if stats.OK == 0 && stats.LastError != nil {
		return Run{}, fmt.Errorf("no request succeeded: %w", b.Cluster.Explain(stats.LastError))
	}
	run := Run{
		Connections: connections, Seconds: elapsed, PerSecond: float64(stats.OK) / elapsed,
		Writes: latencies(writes), Reads: latencies(reads), Errors: stats.Errors,
	}
	if after, _, err := b.Cluster.Leader(ctx); err != nil || after != leader {
		run.Note = "the leader changed"
		return run, nil
	}
	if after, err := b.readSyncs(ctx, leaderAddr); err == nil && syncsErr == nil {
		run.LeaderSyncs = new(after - syncs)
		if run.Writes.Count > 0 {
			run.SyncsByWrite = new(float64(*run.LeaderSyncs) / float64(run.Writes.Count))
		}
	}
	return run, nil
}

// send sends requests for the given duration. If most is not 0, it ends early after that
// many requests.
func (b *Benchmark) send(ctx context.Context, clients []*client.Client, connections int, duration time.Duration, most int64) *load.Generator {
	sending, stop := context.WithTimeout(ctx, duration)
	defer stop()
	var begun atomic.Int64
	g := new(load.Generator)
	g.Start(sending, connections, func(i int) {
		if most > 0 && begun.Add(1) > most {
			stop()
			return
		}
		b.request(ctx, g, clients[i%len(clients)])
	})
	g.Wait()
	return g
}

// request reads or writes a random key.
func (b *Benchmark) request(ctx context.Context, g *load.Generator, c *client.Client) {
	key := fmt.Appendf(nil, "bench-%07d", rand.IntN(b.Keys))
	if rand.Float64() < b.ReadRatio {
		_ = g.Do(ctx, load.Read, func() error {
			_, err := c.Get(ctx, key)
			if errors.Is(err, client.ErrNotFound) {
				return nil // correct if the key has not been written yet
			}
			return err
		})
		return
	}
	value := b.filler[rand.IntN(len(b.filler)-b.ValueSize):][:b.ValueSize]
	_ = g.Do(ctx, load.Write, func() error {
		_, err := c.Put(ctx, key, value)
		return err
	})
}

func randomLetters(n int) []byte {
	letters := make([]byte, n)
	for i := range letters {
		letters[i] = 'a' + byte(rand.IntN(26))
	}
	return letters
}

// syncsMetrics count the fsyncs of a node's log and of its tail marker.
var syncsMetrics = []string{"balsa_log_syncs_total", "balsa_log_marker_syncs_total"}

// readSyncs returns the sum of syncsMetrics of a node.
func (b *Benchmark) readSyncs(ctx context.Context, addr string) (uint64, error) {
	c, err := b.Cluster.Open(addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	metrics, err := c.Metrics(ctx)
	if err != nil {
		return 0, err
	}
	found, sum := 0, 0.0
	for line := range strings.Lines(string(metrics)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !slices.Contains(syncsMetrics, name) {
			continue
		}
		n, err := strconv.ParseFloat(value, 64)
		if err != nil {
			return 0, err
		}
		found, sum = found+1, sum+n
	}
	if found < len(syncsMetrics) {
		return 0, fmt.Errorf("%s does not have the metrics %s", addr, strings.Join(syncsMetrics, " and "))
	}
	return uint64(sum), nil
}
