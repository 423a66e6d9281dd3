package scale

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/linearizability_test/testcluster"
)

var gigabytes = flag.Float64("gigabytes", 0.03, "the size of the values in BenchmarkLargeStore, in all")

const (
	largePrefix = "large/"
	valueBytes  = 2 << 10
	keysPerTxn  = 1000
	gigabyte    = 1e9
)

// BenchmarkLargeStore fills a node with random keys, adds a second node while a client writes, and deletes
// all keys. It needs free disk space of three times their size. It fails if a write fails or a key is missing.
func BenchmarkLargeStore(b *testing.B) {
	b.ReportMetric(0, "ns/op") // hides it
	nodes := testcluster.New(b, 2)
	for i, address := range testcluster.FreeAddresses(b, len(nodes)) {
		nodes[i].Flags = []string{"--health-addr", address}
		b.Logf("node %d serves profiles at http://%s/debug/pprof/", nodes[i].ID, address)
	}
	testcluster.Bootstrap(nodes[:1])
	await(b, serves, nodes[0])
	c, err := client.New(client.Config{Addresses: addressesOf(nodes[:1])})
	check(b, err)
	defer c.Close()

	keys := fill(b, c, nodes[0])
	measureRest(b, nodes[0])
	join(b, c, nodes[1])
	deleteAll(b, nodes, keys)
	for _, n := range nodes {
		b.ReportMetric(peakMemory(b, n.Pid()), fmt.Sprint("MiB-peak/node", n.ID))
	}
}

// fill writes one gigabyte after another, and returns the number of keys.
func fill(b *testing.B, c *client.Client, n *node) (keys int) {
	const txnBytes = keysPerTxn * valueBytes
	random, began := rand.NewChaCha8([32]byte{}), time.Now()
	var costs []float64
	for left := *gigabytes; left > 0; left-- {
		part, before := min(left, 1), cpuTime(b, n.Pid())
		for written := 0.0; written < part*gigabyte; written += txnBytes {
			_, err := c.Txn(b.Context(), randomTxn(random))
			check(b, err)
			keys += keysPerTxn
		}
		costs = append(costs, (cpuTime(b, n.Pid())-before)/part)
		b.Logf("gigabyte %d needs %.0f s of CPU time", len(costs), costs[len(costs)-1])
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-fill")
	b.ReportMetric(costs[0], "s-cpu/first-GB")
	b.ReportMetric(costs[len(costs)-1], "s-cpu/last-GB")
	return keys
}

func randomTxn(random *rand.ChaCha8) (txn client.Txn) {
	for range keysPerTxn {
		value := make([]byte, valueBytes)
		_, _ = random.Read(value) // never fails
		key := fmt.Appendf(nil, "%s%016x", largePrefix, random.Uint64())
		txn.Then = append(txn.Then, client.Op{Key: key, Value: value})
	}
	return txn
}

// inProportion shortens a wait for a store of less than a gigabyte.
func inProportion(wait time.Duration) time.Duration {
	return time.Duration(min(*gigabytes, 1) * float64(wait))
}

// measureRest reports what a full node uses once its compactions have had time to end.
func measureRest(b *testing.B, n *node) {
	time.Sleep(inProportion(idleTime))
	before, began := cpuTime(b, n.Pid()), time.Now()
	time.Sleep(inProportion(idleTime))
	b.ReportMetric(100*(cpuTime(b, n.Pid())-before)/time.Since(began).Seconds(), "%core-at-rest")
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	check(b, err)
	b.ReportMetric(float64(len(open)), "open-files")
	files, size := filesOf(n)
	b.ReportMetric(float64(files), "files")
	b.ReportMetric(size, "GB-on-disk")
}

// join starts a node, and waits until it has the data.
func join(b *testing.B, c *client.Client, n *node) {
	ctx, cancel := context.WithCancel(b.Context())
	var g load.Generator
	defer g.Wait()
	defer cancel()
	g.Start(ctx, 1, func(int) {
		err := g.Do(ctx, load.Write, func() error {
			_, err := c.Put(ctx, []byte("during the join"), nil)
			return err
		})
		if err != nil && ctx.Err() == nil {
			b.Error("a write has failed: ", err)
			cancel()
		}
		load.Pause(ctx, 10*time.Millisecond)
	})
	began := time.Now()
	n.Start()
	awaitCatchUp(b, n)
	b.ReportMetric(time.Since(began).Seconds(), "s-join")
	b.ReportMetric(g.Stats().LongestGap.Seconds(), "s-without-write")
}

// deleteAll deletes the keys as an operator would, and waits for their disk space.
func deleteAll(b *testing.B, nodes []*node, keys int) {
	before := []float64{cpuTime(b, nodes[0].Pid()), cpuTime(b, nodes[1].Pid())}
	began := time.Now()
	del := exec.CommandContext(b.Context(), testcluster.Program(b),
		"del", "--prefix", largePrefix, "--endpoints", nodes[0].API)
	if output, err := del.CombinedOutput(); err != nil || !strings.Contains(string(output), fmt.Sprint(keys)) {
		b.Fatalf("balsa del should have deleted %d keys: %v\n%s", keys, err, output)
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-delete/node1")
	awaitCatchUp(b, nodes[1])
	b.ReportMetric(time.Since(began).Seconds(), "s-delete/node2")

	largest := func() float64 {
		_, first := filesOf(nodes[0])
		_, second := filesOf(nodes[1])
		return max(first, second)
	}
	began = time.Now()
	waitUpTo(inProportion(3*time.Minute), func() bool { return largest() < max(*gigabytes/10, 0.2) })
	b.ReportMetric(time.Since(began).Seconds(), "s-wait-for-space")
	b.ReportMetric(largest(), "GB-left")
	for i, n := range nodes {
		b.ReportMetric(cpuTime(b, n.Pid())-before[i], fmt.Sprint("s-cpu-delete/node", n.ID))
	}
}

// awaitCatchUp waits until a node serves a linearizable read. It allows more time than await, for each gigabyte.
func awaitCatchUp(b *testing.B, n *node) {
	waitUpTo(time.Duration(*gigabytes)*2*time.Minute, func() bool { return serves(b.Context(), n) == nil })
	await(b, serves, n)
}

// waitUpTo waits until a condition holds, or the time is up.
func waitUpTo(limit time.Duration, holds func() bool) {
	for began := time.Now(); !holds() && time.Since(began) < limit; {
		time.Sleep(time.Second)
	}
}

// filesOf counts the files of a node, and adds up their gigabytes. It skips those that vanish meanwhile.
func filesOf(n *node) (files int, size float64) {
	_ = filepath.Walk(n.Dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			files++
			size += float64(info.Size()) / gigabyte
		}
		return nil
	})
	return files, size
}

// peakMemory returns the most MiB that a process has had resident.
func peakMemory(b *testing.B, pid int) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	check(b, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	_, err = fmt.Sscan(rest, &kib)
	check(b, err)
	return kib / 1024
}
