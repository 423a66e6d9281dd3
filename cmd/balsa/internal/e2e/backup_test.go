package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"balsa/api/client"
	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// inspected is the description of a backup, as balsa prints it in JSON.
type inspected struct{ Revision, Keys uint64 }

// saveCluster runs balsa backup and returns the description of the file.
func saveCluster(t *testing.T, file string, nodes ...*node) inspected {
	t.Helper()
	var endpoints []string
	for _, n := range nodes {
		endpoints = append(endpoints, n.api)
	}
	out, code := runBalsa(t, "backup", file, "--output", "json", "--endpoints", strings.Join(endpoints, ","))
	var saved inspected
	if err := json.Unmarshal([]byte(out), &saved); err != nil || code != exitOK {
		t.Fatalf("backup ended with %d, %v: %s", code, err, out)
	}
	return saved
}

// Backups are taken while clients write and the leader is killed. One of them is restored on
// an empty directory, and other nodes join the new cluster. Each backup must contain every
// write that was acknowledged before it, and none that began after it.
func TestBackupUnderLoadIsRestored(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	leader, others := splitByLeader(t, nodes)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	const writers = 4
	var begun, acknowledged [writers]atomic.Int64 // the last number that each client has written to its key
	var running sync.WaitGroup
	for w := range writers {
		c := clientOf(t, nodes...)
		running.Go(func() {
			for i := int64(1); ctx.Err() == nil; i++ {
				begun[w].Store(i)
				if _, err := c.Put(ctx, fmt.Appendf(nil, "client/%d", w), fmt.Append(nil, i)); err == nil {
					acknowledged[w].Store(i)
				}
			}
		})
	}
	read := func(counters *[writers]atomic.Int64) (values [writers]int64) {
		for i := range counters {
			values[i] = counters[i].Load()
		}
		return values
	}
	testcluster.Eventually(t, "all clients have written", func(context.Context) error {
		for _, n := range read(&acknowledged) {
			if n == 0 {
				return errors.New("not yet")
			}
		}
		return nil
	})

	dir := t.TempDir()
	var file string
	var saved inspected
	var least, most [writers]int64
	for i := range 5 {
		if i == 2 {
			leader.kill()
		}
		file, least = filepath.Join(dir, fmt.Sprint(i, ".backup")), read(&acknowledged)
		saved = saveCluster(t, file, nodes...)
		most = read(&begun)
		if saved.Keys != writers {
			t.Errorf("backup %d has %d keys", i, saved.Keys)
		}
	}
	testcluster.Eventually(t, "a client has written after the last backup", func(context.Context) error {
		if read(&acknowledged)[0] <= most[0] {
			return errors.New("not yet")
		}
		return nil
	})
	stop()
	running.Wait()
	last, err := clientOf(t, others...).Put(t.Context(), []byte("key"), []byte("lost"))
	if err != nil {
		t.Fatal(err)
	}

	restored := filepath.Join(dir, "restored")
	if out, code := runBalsa(t, "restore", file, "--id", "1", "--data-dir", restored); code != exitOK || !strings.Contains(out, "RESTORED") {
		t.Fatalf("restore ended with %d: %s", code, out)
	}
	first := startNode(t, 1, restored, "--stabilization-time", "1s")
	first.ready(t)
	second := startNode(t, 2, filepath.Join(dir, "n2"), "--stabilization-time", "1s", "--seed-gossip-addrs", first.gossip)
	third := startNode(t, 3, filepath.Join(dir, "n3"), "--stabilization-time", "1s", "--seed-gossip-addrs", first.gossip)
	first.waitForVoters(t, 3)
	for _, n := range []*node{first, second, third} {
		c := clientOf(t, n)
		for w := range writers {
			item, err := c.Get(t.Context(), fmt.Appendf(nil, "client/%d", w))
			var value int64
			if _, scanned := fmt.Sscan(string(item.Value), &value); err != nil || scanned != nil || value < least[w] || value > most[w] || item.Revision > saved.Revision {
				t.Errorf("node %d, client %d: %q at revision %d, %v; want %d to %d, at most at revision %d",
					n.id, w, item.Value, item.Revision, err, least[w], most[w], saved.Revision)
			}
		}
		if _, err := c.Get(t.Context(), []byte("key")); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("node %d has a key that was written after the backup: %v", n.id, err)
		}
	}
	later, err := clientOf(t, second).Put(t.Context(), []byte("key"), []byte("value"))
	if err != nil || later < last+1_000_000 {
		t.Errorf("revision %d, %v; the old cluster has assigned %d", later, err, last)
	}
	for _, n := range []*node{first, third} {
		wantLost(t, n, saved.Revision, last, later)
	}
}

func TestBackupKeepsExistingFiles(t *testing.T) {
	t.Parallel()
	n := aloneNode(t)
	put(t, clientOf(t, n), "key", "value")
	dir := t.TempDir()
	for _, name := range []string{"good.backup", "other.backup.part"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("precious"), 0o600); err != nil {
			t.Fatal(err)
		}
		out, errs, code := n.balsa(t, "", "backup", filepath.Join(dir, strings.TrimSuffix(name, ".part")))
		if code != exitError || !strings.Contains(errs, name+" exists already") {
			t.Errorf("%s exists: exit code %d, %s%s", name, code, out, errs)
		}
		if text, err := os.ReadFile(filepath.Join(dir, name)); string(text) != "precious" {
			t.Errorf("%s was overwritten: %v", name, err)
		}
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 2 {
		t.Errorf("%v, %v", files, err)
	}
}

// The file system accepts no more than 8 KiB for a file, as if the disk were full.
func TestFullDiskLeavesNoBackup(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	if _, err := clientOf(t, n).Put(t.Context(), []byte("key"), make([]byte, 100_000)); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cmd := exec.Command("bash", "-c", "ulimit -f 8; exec balsa backup x.backup --endpoints "+n.api)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err == nil || !bytes.Contains(out, []byte("file too large")) {
		t.Errorf("%v: %s", err, out)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("%v, %v", files, err)
	}
}

func TestDamagedBackupIsNotRestored(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	put(t, clientOf(t, n), "key", "value")
	dir := t.TempDir()
	file, data := filepath.Join(dir, "x.backup"), filepath.Join(dir, "data")
	saveCluster(t, file, n)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, whole[:len(whole)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"inspect", file}, {"restore", file, "--id", "1", "--data-dir", data}} {
		if out, code := runBalsa(t, args...); code != exitError || !strings.Contains(out, "incomplete") {
			t.Errorf("%s ended with %d: %s", args[0], code, out)
		}
	}
	if _, err := os.Lstat(data); err == nil {
		t.Error("a data directory was created")
	}
	if _, err := kv.VerifyBackup(bytes.NewReader(whole)); err != nil {
		t.Error(err)
	}
	// Nor is a backup restored over the data of a node.
	if err := os.WriteFile(file, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, code := runBalsa(t, "restore", file, "--id", "1", "--data-dir", n.dir); code != exitError || !strings.Contains(out, "choose an empty directory") {
		t.Errorf("restore over a running node ended with %d: %s", code, out)
	}
	wantValue(t, clientOf(t, n), "key", "value")
}
