package simulation_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
)

var testCluster = [16]byte{0xba, 0x15, 0xa}

// This test damages each file of a data directory in each way. The node is the only voter, so no
// other one can hide a loss. It must serve every acknowledged write, or report what it lacks.
func TestDamagedFileIsNeverSilent(t *testing.T) {
	level.CI(t)
	var run writtenDirectory
	synctest.Test(t, func(t *testing.T) { run = writeDirectory(t) })
	for end, files := range run.ends {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			if got := serveDirectory(files, ""); got.report != nil || !maps.Equal(got.keys, run.keys) {
				t.Fatalf("without damage: %d keys, %v", len(got.keys), got.report)
			}
			outcomes, kinds := map[string]int{}, map[string]bool{}
			for name := range files {
				kinds[fileNumbers.ReplaceAllString(name, "N")] = true
				for _, d := range run.damages(files, name) {
					switch got := serveDirectory(d.files, d.unreadable); {
					case got.report != nil && !namesLoss.MatchString(got.report.Error()):
						t.Errorf("%s, %s: the node does not say what it lacks: %v", name, d.how, got.report)
					case got.report != nil && d.unreadable == "" && !namesDamage(got.report):
						t.Errorf("%s, %s: the error has no remedy: %v", name, d.how, got.report)
					case got.report != nil:
						outcomes["reported"]++
					case maps.Equal(got.keys, run.keys):
						outcomes["served"]++
					default:
						t.Errorf("%s, %s: the node serves wrong values without an error", name, d.how)
					}
				}
			}
			t.Log(outcomes)
			if outcomes["reported"] == 0 || outcomes["served"] == 0 {
				t.Errorf("outcomes: %v", outcomes)
			}
			for _, kind := range []string{
				"log.marker", "log/N.log", "log/N.sst", "log/MANIFEST-N", "log/OPTIONS-N",
				"state/N.sst", "state/N.blob", "state/MANIFEST-N",
			} {
				if !kinds["data/"+kind] {
					t.Errorf("the directory has no file %s", kind)
				}
			}
		})
	}
}

var (
	fileNumbers = regexp.MustCompile(`[0-9]+`)
	// namesLoss matches reports that name a part of the directory, or the lost entries.
	namesLoss = regexp.MustCompile(`data/(log|state)|lost the entries up to|state.* damaged|state machine holds`)
)

// namesDamage reports whether an error has a remedy, or is one to which a server adds it.
func namesDamage(err error) bool {
	return errors.Is(err, kv.ErrCorrupt) || errors.Is(err, errRecovering) || errors.Is(err, logstore.ErrUnusable) || errors.Is(err, raft.ErrStateBeyondLog)
}

var errRecovering = errors.New("the log has lost the entries")

// directory contains the files of a data directory, by path.
type directory map[string][]byte

// writtenDirectory is the result of writeDirectory.
type writtenDirectory struct {
	// keys are the acknowledged values.
	keys map[string]string
	// earlier are old versions of the files, and ends what each way of stopping has left.
	earlier []directory
	ends    map[string]directory
}

// writeDirectory runs a node twice, so that both stores have tables, and the log is compacted.
func writeDirectory(t *testing.T) writtenDirectory {
	disk, rng := vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 2))
	run := writtenDirectory{keys: map[string]string{}}
	after := func(unsyncedPercent int) directory {
		synctest.Wait()
		return readDirectory(t, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsyncedPercent, RNG: rng}))
	}
	var only onlyVoter
	put := func(count, size int) {
		for range count {
			key, value := fmt.Sprint("key", rng.IntN(12)), make([]byte, size)
			for i := range value {
				value[i] = byte(rng.IntN(256))
			}
			if _, err := only.store.Write(t.Context(), kv.Write{Key: []byte(key), Value: value}); err != nil {
				t.Fatal(err)
			}
			run.keys[key] = string(value)
		}
		run.earlier = append(run.earlier, after(100))
	}
	for life := range 2 {
		only = onlyVoter{}
		if err := only.start(disk, func(err error) { panic(err) }); err != nil {
			t.Fatal(err)
		}
		put(12, 8000)
		time.Sleep(time.Second)
		put(12, 20)
		if life == 1 {
			time.Sleep(time.Second)
			for range 5 {
				put(1, 20)
			}
			run.ends = map[string]directory{"killed": after(100), "power failure": after(0)}
			if _, log, err := only.log.State(); err != nil || log.Start.Index == 0 {
				t.Errorf("the log was not compacted: %v", err)
			}
		}
		if err := only.stop(); err != nil {
			t.Fatal(err)
		}
	}
	return run
}

func readDirectory(t *testing.T, disk vfs.FS) directory {
	t.Helper()
	names, files := []string{"data/log.marker"}, directory{}
	for _, dir := range []string{"data/log", "data/state"} {
		list, err := disk.List(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range list {
			names = append(names, path.Join(dir, name))
		}
	}
	for _, name := range names {
		f, err := disk.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		files[name], err = io.ReadAll(f)
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// damage is a directory with one damaged file.
type damage struct {
	how        string
	files      directory
	unreadable string
}

// damages returns all ways to damage a file.
func (run writtenDirectory) damages(files directory, name string) []damage {
	missing := maps.Clone(files)
	delete(missing, name)
	all := []damage{{"missing", missing, ""}, {"read error", files, name}}
	data := files[name]
	seen := [][]byte{data}
	add := func(how string, changed []byte) {
		if !slices.ContainsFunc(seen, func(b []byte) bool { return bytes.Equal(b, changed) }) {
			damaged := maps.Clone(files)
			damaged[name], seen = changed, append(seen, changed)
			all = append(all, damage{how, damaged, ""})
		}
	}
	end := len(data)
	if strings.HasSuffix(name, ".log") {
		end = len(bytes.TrimRight(data, "\x00")) // without the padding
	}
	for _, at := range []int{0, end / 2, end - 20} {
		if end < 20 {
			continue
		}
		flipped := bytes.Clone(data)
		flipped[at] ^= 4
		add(fmt.Sprint("flipped bit at ", at), flipped)
		add(fmt.Sprint("cut at ", at), data[:at])
		add(fmt.Sprint("zeros from ", at), slices.Concat(data[:at], make([]byte, len(data)-at)))
	}
	for i, earlier := range run.earlier {
		if old, ok := earlier[name]; ok {
			add(fmt.Sprint("old version ", i), old)
		}
	}
	return all
}

// served is what a node returns for all keys, or its report.
type served struct {
	keys   map[string]string
	report error
}

// serveDirectory starts a node on a directory and reads all keys. All reads of one file may fail.
func serveDirectory(files directory, unreadable string) served {
	disk := vfs.NewMem()
	for name, data := range files {
		_ = disk.MkdirAll(path.Dir(name), 0o700) // this file system does not fail
		f, _ := disk.Create(name, vfs.WriteCategoryUnspecified)
		_, _ = f.Write(bytes.Clone(data))
		_ = f.Close()
	}
	var repaired atomic.Bool
	defer repaired.Store(true) // Pebble would retry forever
	faulty := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Path == unreadable && (op.Kind == errorfs.OpFileRead || op.Kind == errorfs.OpFileReadAt) && !repaired.Load() {
			return &fs.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))
	result := make(chan served, 1)
	end := func(s served) {
		select {
		case result <- s:
		default:
		}
	}
	go func() { // like a process: after a fatal error, it may never continue
		// This runs in real time, and even the only voter waits for an election timeout.
		only := onlyVoter{tick: time.Millisecond}
		err := only.start(faulty, func(err error) { end(served{report: err}) })
		var keys map[string]string
		if err == nil {
			keys, err = only.readAll()
		}
		end(served{keys, err})
		_ = only.stop()
	}()
	return <-result
}

// onlyVoter is a cluster of one node, assembled like in cmd/balsa.
type onlyVoter struct {
	tick time.Duration // zero means the default timing
	// memTable is the size of the memtables of both stores. Zero means 256 KiB for the state, and the log's default.
	memTable int

	log     *logstore.Store
	state   *kv.State
	node    *node.Node
	store   *kv.Store
	noPeers noPeers
}

// noPeers drops all messages. No peer replies, so its other methods are never called.
type noPeers struct {
	node.Transport
	kv.Forwarder
}

func (noPeers) Send([]raft.Message) {}

func (noPeers) RoundTrip() time.Duration { return 0 }

func (v *onlyVoter) start(disk vfs.FS, fatal func(error)) (err error) {
	v.log, err = logstore.Open("data/log", logstore.Options{
		NodeID: 1, FS: disk, Fatal: func(message string) { fatal(errors.New(message)) },
		MemTableBytes: v.memTable,
	})
	if err != nil {
		return err
	}
	instance := v.log.Identity().InstanceID
	if v.log.Empty() {
		first, err := raft.BootstrapEntry(raft.Configuration{Members: []raft.Member{{ID: 1, Instance: instance, Address: "n1", Voter: true}}})
		if err := errors.Join(err, v.log.Bootstrap(testCluster, raft.BootstrapHardState(), []raft.Entry{first})); err != nil {
			return err
		}
	}
	_, log, err := v.log.State()
	if err != nil {
		return err
	}
	v.state, err = kv.OpenState("data/state", kv.Options{
		Identity: kv.Identity{Cluster: testCluster, Node: 1}, Instance: instance, LogStart: log.Start.Index,
		FS: disk, Fatal: fatal, CacheBytes: 1 << 20, MemTableBytes: cmp.Or(v.memTable, 256<<10),
		HistoryBytes: 1 << 20,
	})
	if err != nil {
		return err
	}
	v.node, err = node.Start(node.Config{
		ID: 1, Instance: instance, Log: v.log, StateMachine: v.state, Transport: v.noPeers,
		TailEntries: 5, MaxLogEntries: 20, Tick: v.tick, Heartbeat: v.tick, Election: 2 * v.tick,
		Limits: raft.Config{CacheBytes: 1 << 20},
	})
	if err == nil {
		v.store = kv.NewStore(v.state, v.node, v.noPeers, kv.StoreOptions{})
	}
	return err
}

// readAll returns all keys, or the reason why the node does not serve them.
func (v *onlyVoter) readAll() (map[string]string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	go func() {
		<-v.node.Done()
		cancel()
	}()
	if status, err := v.node.Status(ctx); err == nil && status.RecoverTo.Index != 0 {
		return nil, fmt.Errorf("%w up to %s", errRecovering, status.RecoverTo)
	}
	if err := v.store.ReadBarrier(ctx, 1); err != nil {
		return nil, errors.Join(err, v.node.Stop())
	}
	keys := map[string]string{}
	for i := range 12 {
		key := fmt.Sprint("key", i)
		item, found, err := v.store.Get([]byte(key))
		if err != nil {
			return nil, errors.Join(err, v.node.Stop())
		}
		if found {
			keys[key] = string(item.Value)
		}
	}
	return keys, nil
}

func (v *onlyVoter) stop() (err error) {
	if v.node != nil {
		err = v.node.Stop()
	}
	if v.state != nil {
		err = errors.Join(err, v.state.Close())
	}
	if v.log != nil {
		err = errors.Join(err, v.log.Close())
	}
	return err
}
