package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"balsa/gossip/cluster/internal/disk"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/rpc"
)

// The faults that the store and a replica share are in linearizability_test/internal/safeguards.

func skipIfOpenFilesStay(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not move or delete open files")
	}
}

func (r testReplica) awaitMissingFile() {
	r.t.Helper()
	for ctx := testContext(r.t); r.disk.checkWritable() == nil; <-time.After(10 * time.Millisecond) {
		check(r.t, ctx.Err())
	}
}

func TestReplicaWithReplacedDirectoryIsReadAndClosed(t *testing.T) {
	level.CI(t)
	t.Parallel()
	skipIfOpenFilesStay(t)
	cfg := filled(t)
	r := startAsGiven(t, cfg, new(text))
	r.append("c", "abc")
	check(t, errors.Join(os.Rename(cfg.DataDir, cfg.DataDir+"-moved"), os.Mkdir(cfg.DataDir, 0o700)))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := r.Propose(ctx, []byte("d")); err == nil {
		t.Fatal("a command was acknowledged")
	}
	r.awaitMissingFile()
	_, err := r.Propose(t.Context(), []byte("e"))
	wantError(t, err, "nothing was written", "deleted, moved or replaced", "docs/use/embedding.md")
	wantError(t, r.Close(), "stopped without closing the data directory")
	if files, err := os.ReadDir(cfg.DataDir); err != nil || len(files) > 0 {
		t.Errorf("the other directory has %v, %v", files, err)
	}
	if conn, err := net.Dial("tcp", r.server.cfg.Gossip.RPCAddr); err == nil {
		t.Errorf("the port is still open: %v", conn.Close())
	}
	check(t, errors.Join(os.Remove(cfg.DataDir), os.Rename(cfg.DataDir+"-moved", cfg.DataDir)))
	for ctx := testContext(t); ; <-time.After(10 * time.Millisecond) { // the log is closed once it is back
		again, err := Replicate(ctx, cfg, new(text))
		if !errors.Is(err, logstore.ErrInUse) {
			check(t, err)
			check(t, again.Close())
			return
		}
	}
}

func TestReplicaWithoutDataHasNothingToRescue(t *testing.T) {
	skipIfOpenFilesStay(t)
	onMachines(t, func(t *testing.T, m *machines) {
		wantAdvice := func(id int, want string) {
			t.Helper()
			dir := m.configs[id].DataDir
			check(t, os.Rename(dir, dir+"-hidden"))
			m.nodes[id].awaitMissingFile()
			wantError(t, m.nodes[id].disk.checkWritable(), want)
			check(t, os.Rename(dir+"-hidden", dir))
			time.Sleep(2 * deletedDirInterval)
		}
		m.install(ids(1, 2), 1)
		m.start(1)
		m.expectWaiting(ids(1), "mount its volume and restart it")
		wantAdvice(1, "nothing to rescue: restart it")

		m.start(2)
		m.init(1, 2)
		m.expect("", 1, 2)
		wantAdvice(1, "nothing to rescue: restart it")

		m.nodes[1].append("data", "data")
		wantAdvice(1, "Do not stop it")

		m.stop(1, 2)
		m.start(2) // without a leader, it applies nothing
		wantAdvice(2, "Do not stop it")
	})
}

func TestCloseReplacesDeletedSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := filled(t)
		r := start(t, cfg, new(text))
		r.append("c", "abc")
		file := filepath.Join(cfg.DataDir, "snapshot")
		check(t, os.Remove(file))
		r.awaitMissingFile()
		r.expect("abc")
		_, err := r.Propose(t.Context(), []byte("d"))
		wantError(t, err, file)
		check(t, r.Close())
		start(t, cfg, new(text)).expect("abc")
	})
}

func TestReplicaServesBeforeItsNameResolves(t *testing.T) {
	t.Parallel()
	cfg := filled(t)
	cfg.RPCAddr, cfg.GossipAddr = "node1..invalid:21001", "node1..invalid:20001" // no name server is asked for these
	_, err := Replicate(t.Context(), cfg, new(text))
	wantError(t, err, "Config.RPCAddr") // other machines may reach it
	cfg.Insecure = true
	startAsGiven(t, cfg, new(text)).expect("ab")
}

func TestFactsDoNotDependOnReportOfService(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := start(t, filled(t), new(text))
		tooLarge, err := json.Marshal(map[string][]byte{"view": make([]byte, rpc.MaxReport)})
		check(t, err)
		for _, ofService := range []string{"", "null", "no JSON", `{"terms": "wrong", "gossip_addr": 1}`, string(tooLarge)} {
			var got struct {
				GossipAddr string `json:"gossip_addr"`
				Terms      []struct{ Last int }
			}
			encoded := r.server.completeReport(t.Context(), []byte(ofService))
			if err := json.Unmarshal(encoded, &got); err != nil || len(encoded) > rpc.MaxReport || got.GossipAddr == "" || len(got.Terms) == 0 {
				t.Errorf("with %.20q, the report is %.200s: %v", ofService, encoded, err)
			}
		}
	})
}

func TestFailedNodeSendsNoReport(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := start(t, filled(t), &text{onApply: func(string) { panic("a bug in the machine") }})
		if _, err := r.Propose(t.Context(), []byte("c")); err == nil {
			t.Fatal("the command has succeeded")
		}
		<-r.node.Done()
		if encoded := r.server.completeReport(t.Context(), nil); encoded != nil {
			t.Errorf("the report is %s", encoded)
		}
	})
}

func TestQuotaDoesNotAlternate(t *testing.T) {
	room := raft.RoomForAll
	for _, step := range []struct {
		size uint64
		want raft.Room
	}{{100, raft.RoomForAll}, {101, raft.OverQuota}, {96, raft.OverQuota}, {95, raft.RoomForAll}, {100, raft.RoomForAll}} {
		if room, _ = roomFor(disk.Space{}, room, step.size, 100); room != step.want {
			t.Errorf("with %d of 100 bytes: %v, want %v", step.size, room, step.want)
		}
	}
}
