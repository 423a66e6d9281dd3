package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
)

func (r testReplica) backup() (file string) {
	r.t.Helper()
	var b bytes.Buffer
	check(r.t, r.Backup(testContext(r.t), &b))
	file = filepath.Join(r.t.TempDir(), "backup")
	check(r.t, os.WriteFile(file, b.Bytes(), 0o600))
	return file
}

func restored(t *testing.T, cfg Config, source string) testReplica {
	t.Helper()
	m := new(text)
	check(t, Restore(t.Context(), cfg, m, source))
	r := start(t, cfg, m)
	check(t, r.Init(testContext(t), cfg.ID))
	return r
}

// refused returns the error of a Restore that must fail and leave no trace.
func refused(t *testing.T, cfg Config, m *text, source string) error {
	t.Helper()
	err := Restore(t.Context(), cfg, m, source)
	if _, statErr := os.Stat(cfg.DataDir); err == nil || statErr == nil {
		t.Fatalf("the error is %v, and that for the data directory %v", err, statErr)
	}
	return err
}

func TestRestoredClusterIsNewAndHasHigherTerms(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := startCluster(t, 2, nil)
		old[0].append("a", "a")
		file := old[1].backup()
		old[0].append("b", "ab")
		_ = old[0].node.TransferLeadership(testContext(t), raft.None) // a term that the backup lacks
		old[0].expect("ab")

		cfg := testConfig(t, 1)
		cfg.Gossip.Cluster = old[0].server.cfg.Gossip.Cluster
		r := restored(t, cfg, file)
		r.append("c", "ac")
		if r.log.Identity().ClusterID == old[0].log.Identity().ClusterID || r.status().CurrentTerm <= old[0].status().CurrentTerm {
			t.Errorf("the new cluster is %x in term %d", r.log.Identity().ClusterID, r.status().CurrentTerm)
		}
		joined := r.join(2, "ac")
		joined.append("d", "acd")

		// A second restore follows the first, even from the same backup.
		again := testConfig(t, 1)
		again.Gossip.Cluster = cfg.Gossip.Cluster
		second := restored(t, again, file)
		if second.expect("a"); second.status().CurrentTerm <= r.status().CurrentTerm {
			t.Errorf("term %d follows %d", second.status().CurrentTerm, r.status().CurrentTerm)
		}
		check(t, r.Close())
		start(t, cfg, new(text)).expect("acd")
	})
}

func TestSurvivorContinuesWithItsWholeLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all := startCluster(t, 2, nil)
		survivor := all[0] // its log begins with entry 1, whereas the other founder started from a snapshot
		survivor.append("a", "a")
		survivor.expect("a")
		check(t, survivor.state.Flush())
		survivor.append("b", "ab")
		cfg, dir := testConfig(t, 9), survivor.server.cfg.DataDir
		if err := refused(t, cfg, new(text), dir); !errors.Is(err, logstore.ErrInUse) {
			t.Errorf("while the node runs: %v", err)
		}
		for _, r := range all {
			r.stop(errors.New("crash")) // without another snapshot
			<-r.stopped
		}
		for range 2 { // the source remains usable
			restored(t, testConfig(t, 9), dir).append("c", "abc")
		}

		// Without the snapshot, the log suffices. Without the log, the latest command is lost.
		for name, want := range map[string]string{"snapshot": "ab", "log": "a"} {
			path := filepath.Join(dir, name)
			check(t, os.Rename(path, path+".moved"))
			restored(t, testConfig(t, 9), dir).expect(want)
			check(t, os.Rename(path+".moved", path))
		}
		manifests, err := fs.Glob(os.DirFS(dir), "log/MANIFEST-*")
		check(t, err)
		for _, file := range manifests {
			check(t, os.Remove(filepath.Join(dir, file)))
		}
		wantError(t, refused(t, cfg, new(text), dir), "cannot be used", `move "`+filepath.Join(dir, "log"), `" away`)
		foreign, err := os.ReadFile(filepath.Join(filled(t).DataDir, "snapshot"))
		check(t, err)
		dir = filled(t).DataDir
		for want, content := range map[string][]byte{"another cluster": foreign, "truncated": foreign[:30]} {
			check(t, os.WriteFile(filepath.Join(dir, "snapshot"), content, 0o600))
			wantError(t, refused(t, cfg, new(text), dir), want)
		}
		wantError(t, refused(t, cfg, new(text), t.TempDir()), "not the data directory of a replica")
	})
}

func TestWrongBackupIsRejected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		source := filled(t)
		cfg, file := testConfig(t, 1), start(t, source, new(text)).backup()
		good, err := os.ReadFile(file)
		check(t, err)
		wrong := filepath.Join(t.TempDir(), "wrong")
		restore := func(content []byte) error {
			check(t, os.WriteFile(wrong, content, 0o600))
			return refused(t, cfg, new(text), wrong)
		}
		for i := range good {
			flipped := slices.Clone(good)
			flipped[i] ^= 1
			for _, content := range [][]byte{good[:i], flipped, slices.Concat(good, good[:i+1])} {
				if err := restore(content); !errors.Is(err, raft.ErrCorrupt) {
					t.Fatalf("%q: %v", content, err)
				}
			}
		}
		withChecksum := func(b []byte) []byte {
			sum := sha256.Sum256(b)
			return append(b, sum[:]...)
		}
		wantError(t, restore(withChecksum([]byte(backupMagic+"\x02\x00\x00\x00"))), "version 2", "newer program")
		wantError(t, restore(withChecksum([]byte(backupMagic+"\x01\x00\x00\x00"))), "header is invalid")
		wantError(t, restore([]byte("balsa backup 1\n")), "key-value store")
		wantError(t, refused(t, cfg, new(text), filepath.Join(source.DataDir, "snapshot")), "pass that directory")
		wantError(t, refused(t, cfg, &text{unmarshalErr: errors.New("too new")}, file), file, "too new")
		if err := refused(t, cfg, new(text), file+".missing"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a missing file: %v", err)
		}
		cfg.Gossip.Cluster = "queue"
		wantError(t, refused(t, cfg, new(text), file), `of the cluster "balsa-replica"`)
	})
}

func TestRestoreOverwritesNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := filled(t)
		r := start(t, cfg, new(text))
		file := r.backup()
		r.append("c", "abc")
		check(t, r.Close())
		other := cfg
		other.DataDir = filepath.Dir(file)
		for _, c := range []Config{cfg, other} {
			for _, source := range []string{file, cfg.DataDir} {
				if err := Restore(t.Context(), c, new(text), source); !errors.Is(err, fs.ErrExist) {
					t.Errorf("the error is %v", err)
				}
			}
		}
		start(t, cfg, new(text)).expect("abc")
	})
}

// unsaved is a machine that cannot write snapshots.
type unsaved struct{ text }

func (*unsaved) MarshalBinary() ([]byte, error) { return nil, errors.New("no snapshot") }

func TestFailedRestoreCanBeRepeated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg, source := testConfig(t, 1), filled(t).DataDir
		wantError(t, Restore(t.Context(), cfg, new(unsaved), source), "no snapshot")
		restored(t, cfg, source).expect("ab")
	})
}

// gatedMarshal is a text of which only MarshalBinary passes the gate.
type gatedMarshal struct{ gatedText }

func (m *gatedMarshal) UnmarshalBinary(b []byte) error { return m.text.UnmarshalBinary(b) }

func TestRestoreHonorsItsContext(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		source, g := filled(t), newGate()
		defer g.open()
		g.shut.Store(true)
		r := start(t, source, new(text))
		file := r.backup()
		check(t, r.Close())
		for _, c := range []struct {
			source, method string
			m              node.Machine
		}{
			{file, "UnmarshalBinary", &gatedText{gate: g}},
			{file, "for MarshalBinary", &gatedMarshal{gatedText{gate: g}}},
			{source.DataDir, "UnmarshalBinary", &gatedText{gate: g}},
		} {
			cfg := testConfig(t, 1)
			ctx, cancel := context.WithCancel(t.Context())
			go func() { <-g.entered; cancel() }()
			wantError(t, Restore(ctx, cfg, c.m, c.source), c.method, "context canceled")
			restored(t, cfg, file).expect("ab")
		}
	})
}

// The file was written when the format was introduced, and must stay readable.
func TestBackupOfVersion1IsRestored(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		restored(t, testConfig(t, 1), "testdata/backup-1").expect("ab")
	})
}

func TestBackupAndLocalReadHonorTheirContext(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		m := &slowSnapshots{entered: make(chan struct{}, 10), release: make(chan struct{})}
		r, err := Replicate(t.Context(), inMemory(testConfig(t, 1)), m)
		check(t, err)
		defer r.Close()
		defer close(m.release)
		_, err = r.Propose(testContext(t), []byte("x"))
		check(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-m.entered; cancel() }()
		var written bytes.Buffer
		wantError(t, r.Backup(ctx, &written), "MarshalBinary", context.Canceled.Error())
		ctx, cancel = context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := r.ReadLocal(ctx, func() { t.Error("f was called") }); !errors.Is(err, context.DeadlineExceeded) || written.Len() > 0 {
			t.Errorf("the error is %v, and the backup has %d bytes", err, written.Len())
		}
	})
}

// slowSnapshots is a machine whose MarshalBinary blocks once there is a state.
type slowSnapshots struct {
	text
	entered, release chan struct{}
}

func (m *slowSnapshots) MarshalBinary() ([]byte, error) {
	if len(m.b) > 0 {
		m.entered <- struct{}{}
		<-m.release
	}
	return m.b, nil
}
