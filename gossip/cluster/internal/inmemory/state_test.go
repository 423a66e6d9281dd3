package inmemory

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/node"
)

// text is a machine that appends its commands. It fails halfway if a command or a state ends with "!".
type text struct{ b []byte }

func (m *text) Apply(command []byte) []byte {
	if m.b = append(m.b, command...); bytes.HasSuffix(command, []byte("!")) {
		panic("no shouting")
	}
	return m.b[len(m.b)-len(command):]
}

func (m *text) MarshalBinary() ([]byte, error) { return m.b, nil }

func (m *text) UnmarshalBinary(b []byte) error {
	if m.b = slices.Clone(b); bytes.HasSuffix(b, []byte("?")) {
		return errors.New("no questions")
	}
	return nil
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// applyText applies commands. In an empty state, a configuration comes first.
func applyText(s *State, commands ...string) error {
	var entries []raft.Entry
	if s.applied.Last.Index == 0 {
		first, err := raft.BootstrapEntry(raft.Configuration{Members: []raft.Member{{ID: 1, Instance: raft.InstanceID{1}, Address: "a:1", Voter: true}}})
		if err != nil {
			return err
		}
		entries = append(entries, first)
	}
	for _, c := range commands {
		id := raft.EntryID{Term: 2, Index: s.applied.Last.Index + raft.Index(len(entries)) + 1}
		entries = append(entries, raft.NewEntry(id, raft.EntryCommand, []byte(c)))
	}
	_, err := s.Apply(entries)
	return err
}

func newText(t testing.TB, commands ...string) *State {
	s, err := Open(filepath.Join(t.TempDir(), "snapshot"), new(text))
	check(t, err)
	check(t, applyText(s, commands...))
	return s
}

// describeText returns the index, the installed flag and the state.
func describeText(s *State) string {
	return fmt.Sprintf("%d %v %s", s.applied.Last.Index, s.installed, s.machine.(*text).b)
}

func reopenText(t *testing.T, s *State) string {
	t.Helper()
	again, err := openFile(s.file, new(text))
	check(t, err)
	return describeText(again)
}

// sendText sends the rest of a snapshot.
func sendText(reader node.SnapshotSource, to *State) (node.SnapshotSink, error) {
	writer, err := to.Receive(node.SnapshotOffer{ID: node.SnapshotID{1}, Snapshot: reader.Snapshot()})
	if err == nil {
		err = reader.Seek(writer.Position())
	}
	for c := (node.Chunk{}); err == nil && !c.Last; {
		if c, err = reader.Next(); err == nil {
			err = writer.Write(c)
		}
	}
	if err == nil {
		err = writer.Finish()
	}
	return writer, err
}

func snapshotOf(t testing.TB, commands ...string) node.SnapshotSource {
	reader, err := newText(t, commands...).Snapshot()
	check(t, err)
	return reader
}

// crashingFiles calls before at the beginning of each operation, which fails with its error.
type crashingFiles struct {
	mem    *vfs.MemFS
	before func() error
}

func (f crashingFiles) do(operation func() error) error {
	if err := f.before(); err != nil {
		return err
	}
	return operation()
}

func (f crashingFiles) ReadFile(name string) ([]byte, error) {
	file, err := f.mem.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

func (f crashingFiles) Create(name string) (syncedFile, error) {
	file := crashingFile{files: f}
	err := f.do(func() (err error) {
		file.File, err = f.mem.Create(name, "")
		return err
	})
	return file, err
}

func (f crashingFiles) Rename(from, to string) error {
	return f.do(func() error { return f.mem.Rename(from, to) })
}

func (f crashingFiles) Remove(name string) error {
	return f.do(func() error { return f.mem.Remove(name) })
}

func (f crashingFiles) SyncDirectory(name string) error {
	dir, err := f.mem.OpenDir(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	return f.do(dir.Sync)
}

type crashingFile struct {
	vfs.File
	files crashingFiles
}

func (f crashingFile) Sync() error { return f.files.do(f.File.Sync) }

func (f crashingFile) Write(b []byte) (n int, err error) {
	err = f.files.do(func() error {
		n, err = f.File.Write(slices.Clone(b))
		return err
	})
	return n, err
}

// At each file operation, the power fails, or the operation does. The file then has the state from
// before the step or after it, and never less than FlushedIndex has promised.
func TestStateSurvivesCrashAtEveryOperation(t *testing.T) {
	reader := snapshotOf(t, "w", "x", "y", "z")
	flush := func(command string) func(*State) error {
		return func(s *State) error { return errors.Join(applyText(s, command), s.Flush()) }
	}
	steps := []struct {
		run  func(*State) error
		want string
	}{
		{flush("a"), "2 false a"},
		{flush("b"), "3 false ab"},
		{func(s *State) error {
			writer, err := sendText(reader, s)
			if err != nil {
				return err
			}
			return s.Install(writer)
		}, "5 true wxyz"},
		{(*State).Flush, "5 true wxyz"},
		{flush("c"), "6 false wxyzc"},
	}
	for failAt, failed := 1, true; failed; failAt++ {
		mem, operations, allowed := vfs.NewCrashableMem(), 0, []string{"0 false "}
		var s *State
		crash := func() error {
			for _, percent := range []int{0, 50, 100} {
				after := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(uint64(failAt), uint64(operations)))})
				found, err := openFile(snapshotFile{"/snapshot", crashingFiles{after, func() error { return nil }}}, new(text))
				check(t, err)
				if got := describeText(found); !slices.Contains(allowed, got) || found.flushed.Load() < s.flushed.Load() {
					t.Fatalf("after operation %d, the file has %q; want one of %q, up to at least %d", operations, got, allowed, s.flushed.Load())
				}
			}
			if operations++; operations == failAt {
				return errors.New("the disk has failed")
			}
			return nil
		}
		s, err := openFile(snapshotFile{"/snapshot", crashingFiles{mem, func() error { return crash() }}}, new(text))
		check(t, err)
		for _, step := range steps {
			allowed = append(allowed, step.want)
			if err = step.run(s); err != nil {
				break
			}
			allowed = []string{step.want}
		}
		if failed = operations >= failAt; failed != (err != nil) {
			t.Fatalf("operation %d of %d fails, and the error is %v", failAt, operations, err)
		}
		_ = crash()
	}
}

func TestSnapshotSizeIsThatOfFile(t *testing.T) {
	want := func(s *State) {
		t.Helper()
		data, _ := s.file.ReadFile(s.file.name)
		if s.SnapshotSize() != len(data) {
			t.Errorf("the size is %d, and the file has %d bytes", s.SnapshotSize(), len(data))
		}
	}
	s := newText(t, strings.Repeat("a", 5*bytesPerSync/2))
	want(s)
	check(t, s.Flush())
	want(s)
	reopened, err := openFile(s.file, new(text))
	check(t, err)
	want(reopened)
	writer, err := sendText(snapshotOf(t, "x", "y"), s)
	check(t, err)
	check(t, s.Install(writer))
	want(s)
}

func TestStateResumesReceiving(t *testing.T) {
	large := strings.Repeat("x", 2*node.ChunkSize+10)
	for chunks := range 4 { // up to all of them
		reader, s := snapshotOf(t, "a", large), newText(t)
		old, err := s.Receive(node.SnapshotOffer{ID: node.SnapshotID{1}, Snapshot: reader.Snapshot()})
		check(t, err)
		for range chunks {
			if old.Finish() == nil || s.Install(old) == nil {
				t.Fatal("an incomplete snapshot was accepted")
			}
			c, err := reader.Next()
			check(t, err)
			damaged := node.Chunk{Offset: c.Offset, Data: append([]byte{c.Data[0] + 1}, c.Data[1:]...)}
			if old.Write(damaged) == nil || old.Write(c) != nil || old.Write(c) == nil {
				t.Fatal("want that only the intact chunk is accepted, and only once")
			}
		}
		resumed, err := s.Receive(node.SnapshotOffer{ID: node.SnapshotID{1}})
		check(t, err)
		if got := resumed.Position().Offset; got != old.Position().Offset || old.Discard() == nil {
			t.Fatalf("the snapshot resumes at %d, want %d, and an invalid old writer", got, old.Position().Offset)
		}
		writer, err := sendText(reader, s)
		check(t, err)
		check(t, s.Install(writer))
		if got := reopenText(t, s); got != "3 true a"+large {
			t.Errorf("after %d chunks, the state is %.20q with %d bytes", chunks, got, len(got))
		}
	}
}

// A Flush that has begun must not put its older state in the place of an installed one.
func TestStateFlushesDuringInstall(t *testing.T) {
	s := newText(t, "a")
	writer, err := sendText(snapshotOf(t, "x", "y"), s)
	check(t, err)
	installed := make(chan error, 1)
	s.file.fileSystem = slowCreate{before: func() {
		go func() { installed <- s.Install(writer) }()
		select {
		case err := <-installed:
			installed <- err
		case <-time.After(50 * time.Millisecond): // it waits for Flush
		}
	}}
	check(t, errors.Join(s.Flush(), <-installed, s.Flush()))
	if got := reopenText(t, s); got != "3 true xy" || s.flushed.Load() != 3 {
		t.Errorf("the file has %q, and FlushedIndex is %d", got, s.flushed.Load())
	}
}

type slowCreate struct {
	osFiles
	before func()
}

func (f slowCreate) Create(name string) (syncedFile, error) {
	f.before()
	return f.osFiles.Create(name)
}

func TestFailedMachineIsNeitherReadNorSaved(t *testing.T) {
	for want, fail := range map[string]func(*State) error{
		"entry 4: Apply of the state machine panicked: no shouting": func(s *State) error { return applyText(s, "b", "c!") },
		"UnmarshalBinary of the state machine failed: no questions": func(s *State) error {
			writer, err := sendText(snapshotOf(t, "x", "y?"), s)
			check(t, err)
			return s.Install(writer)
		},
	} {
		s := newText(t, "a")
		check(t, s.Flush())
		failure := fail(s)
		_, snapshotErr := s.Snapshot()
		for _, err := range []error{failure, snapshotErr, s.Flush(), applyText(s, "d"), s.view(func() { t.Error("the state was read") })} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("the error is %v, want %q", err, want)
			}
		}
		if got := reopenText(t, s); got != "2 false a" {
			t.Errorf("the file has %q", got)
		}
	}
}

// snapshotVersion1 has the state "ab". Every later release must open it.
const snapshotVersion1 = "62616c73612d736e617073686f7401000000003b000000020000000000000003000000000000000100000000000000010100010000000000000001000000000000000000000000000000010300613a3100006162f539a063"

func TestSnapshotFileOpensOnlyIfIntact(t *testing.T) {
	good, err := hex.DecodeString(snapshotVersion1)
	check(t, err)
	open := func(data []byte) (*State, error) {
		mem := vfs.NewMem()
		file := snapshotFile{"/snapshot", crashingFiles{mem, func() error { return nil }}}
		check(t, file.writeTemporary("", data, new(State).claimSpace))
		return openFile(file, new(text))
	}
	if s, err := open(good); err != nil || describeText(s) != "3 false ab" || len(s.applied.Configuration.Configuration.Members) != 1 {
		t.Fatalf("%+v, %v", s, err)
	}
	for i := range good {
		flipped := slices.Clone(good)
		flipped[i] ^= 1
		for _, bad := range [][]byte{good[:i], flipped, append(slices.Clone(good), good[:i+1]...)} {
			if _, err := open(bad); !errors.Is(err, raft.ErrCorrupt) || !strings.Contains(err.Error(), "/snapshot") {
				t.Fatalf("%x: %v", bad, err)
			}
		}
	}
	newer := slices.Clone(good[:len(good)-4])
	newer[len(snapshotMagic)]++
	if _, err := open(appendChecksum(newer)); err == nil || errors.Is(err, raft.ErrCorrupt) || !strings.Contains(err.Error(), "version 2") {
		t.Errorf("a newer file: %v", err)
	}
}

func FuzzSnapshotFile(f *testing.F) {
	s := newText(f, "a", "b")
	check(f, s.Flush())
	data, err := os.ReadFile(s.file.name)
	check(f, err)
	f.Add(data[:len(data)-4])
	f.Fuzz(func(t *testing.T, data []byte) {
		data = appendChecksum(slices.Clone(data))
		if c, err := decodeSnapshotContent(data); err == nil && !bytes.Equal(appendChecksum(append(c.header(), c.state...)), data) {
			t.Errorf("%x is read as %+v", data, c)
		}
	})
}

// countedText counts the calls of MarshalBinary.
type countedText struct {
	text
	marshaled int
}

func (m *countedText) MarshalBinary() ([]byte, error) {
	m.marshaled++
	return make([]byte, 2*bytesPerSync), nil
}

func TestSnapshotThatDoesNotFitIsNotTakenAgain(t *testing.T) {
	s, m := newText(t, "a"), new(countedText)
	s.machine = m
	errDisk := errors.New("the disk is full")
	granted, claimed := 1, 0 // another program takes the space after the first part
	s.ClaimSpaceWith(func(bytes int) error {
		if claimed, granted = bytes, granted-1; granted < 0 {
			return errDisk
		}
		return nil
	})
	for range 3 {
		if err := s.Flush(); !lacksSpace(err) || !errors.Is(err, errDisk) ||
			m.marshaled != 1 || claimed < 2*bytesPerSync {
			t.Fatalf("Flush returns %v after %d calls of MarshalBinary, and claims %d bytes", err, m.marshaled, claimed)
		}
	}
	if files, err := os.ReadDir(filepath.Dir(s.file.name)); err != nil || len(files) > 0 {
		t.Errorf("the files %v are left (error %v)", files, err)
	}
	granted = 100
	if check(t, s.Flush()); claimed != 0 {
		t.Errorf("%d bytes stay claimed", claimed)
	}
}

// unsavable is a machine whose state cannot be encoded.
type unsavable struct{ text }

func (*unsavable) MarshalBinary() ([]byte, error) { return nil, errors.New("no encoding") }

func TestFlushBlamesMachineThatCannotMarshal(t *testing.T) {
	s := newText(t, "a")
	s.machine = new(unsavable)
	if err := s.Flush(); !errors.As(err, new(node.MachineError)) {
		t.Errorf("Flush returns %v, want a MachineError", err)
	}
}
