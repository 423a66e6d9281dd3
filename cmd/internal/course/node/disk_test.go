package node

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/raft"
	"balsa/raft/course"
)

func entry(index raft.Index, term raft.Term) raft.Entry {
	return encoded(raft.Entry{Index: index, Term: term, Data: []byte("x")})
}

func ids(log []raft.Entry) (all []string) {
	for _, e := range log {
		all = append(all, e.ID().String())
	}
	return all
}

func open(t *testing.T, dir string, notices io.Writer) *disk {
	t.Helper()
	d, err := openDisk(dir, entry(1, 1), notices)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.file.Close() })
	return d
}

// saveLog saves and syncs the entries after the first one.
func saveLog(t *testing.T, d *disk, term raft.Term, entries ...raft.Entry) {
	t.Helper()
	n := &node{disk: d}
	n.state.CurrentTerm, n.state.VotedFor, n.state.Log = term, 2, append(slices.Clone(d.log[:2]), entries...)
	n.Save()
	if err := d.sync(); err != nil {
		t.Fatal(err)
	}
}

// twoRecords returns a file in which the second record replaces an entry of the first.
func twoRecords(t *testing.T) (dir, file string, text []byte) {
	dir = t.TempDir()
	d := open(t, dir, io.Discard)
	saveLog(t, d, 2, entry(2, 2), entry(3, 2), entry(4, 2))
	saveLog(t, d, 3, entry(2, 2), entry(3, 3))
	saveLog(t, d, 3, entry(2, 2), entry(3, 3))
	file = filepath.Join(dir, logFile)
	text, err := os.ReadFile(file)
	if err != nil || bytes.Count(text, []byte("\n")) != 2 {
		t.Fatalf("%v, want a record for each change:\n%s", err, text)
	}
	return dir, file, text
}

func TestRestartFindsWhatWasSaved(t *testing.T) {
	dir, _, _ := twoRecords(t)
	d := open(t, dir, io.Discard)
	if got := ids(d.log[1:]); d.term != 3 || d.vote != 2 || !slices.Equal(got, []string{"1/t1", "2/t2", "3/t3"}) || string(d.log[3].Data) != "x" {
		t.Errorf("term %d, vote %s, log %v", d.term, d.vote, got)
	}
}

func TestTornLastRecordIsDiscarded(t *testing.T) {
	dir, file, text := twoRecords(t)
	second := bytes.IndexByte(text, '\n') + 1
	withHole := slices.Concat(text[:second], make([]byte, 20), text[second+20:])
	for _, torn := range [][]byte{text[:second+1], text[:second+30], text[:len(text)-1], withHole} {
		if err := os.WriteFile(file, torn, 0o644); err != nil {
			t.Fatal(err)
		}
		var notices strings.Builder
		d := open(t, dir, &notices)
		if d.term != 2 || len(d.log) != 5 || !strings.Contains(notices.String(), "incomplete") {
			t.Errorf("%q: term %d, log %v, notices %q", torn[second:], d.term, ids(d.log), &notices)
		}
		saveLog(t, d, 4, entry(2, 4))
		if d = open(t, dir, io.Discard); d.term != 4 || len(d.log) != 3 {
			t.Errorf("%q: after the next record, term %d, log %v", torn[second:], d.term, ids(d.log))
		}
	}
}

func TestDamagedEarlierRecordIsRefusedAndKept(t *testing.T) {
	dir, file, text := twoRecords(t)
	text[20]++
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
	_, err := openDisk(dir, entry(1, 1), io.Discard)
	if after, _ := os.ReadFile(file); err == nil || !strings.Contains(err.Error(), "line 1 of") || !bytes.Equal(after, text) {
		t.Errorf("%v, and the file is now:\n%s", err, after)
	}
}

func TestSnapshotReplacesFile(t *testing.T) {
	dir := t.TempDir()
	n := &node{disk: open(t, dir, io.Discard)}
	saveLog(t, n.disk, 3, entry(2, 2), entry(3, 3), entry(4, 3))
	expect := func(snapshot string, want ...string) {
		t.Helper()
		n.Save()
		if err := n.disk.sync(); err != nil {
			t.Fatal(err)
		}
		d := open(t, dir, io.Discard)
		d.file.Close()
		last := d.snapshot.Last.Index
		if string(d.snapshot.Data) != snapshot || !slices.Equal(ids(d.log[1:]), want) || !slices.Equal(ids(n.state.Log[1:]), want) ||
			d.log[last].Kind != course.EntryCompacted || n.state.Log[last].Kind != course.EntryCompacted {
			t.Errorf("the disk has %q and %v, and the server %v; want %q and %v", d.snapshot.Data, d.log, n.state.Log, snapshot, want)
		}
	}
	n.state.CurrentTerm, n.state.Log = 4, slices.Clone(n.disk.log)
	n.state.Snapshot = course.Snapshot{Last: raft.EntryID{Index: 3, Term: 3}, Data: []byte("own")}
	expect("own", "1/t1", "2/t2", "3/t3", "4/t3")
	n.state.Log = append(n.state.Log, entry(5, 3))
	expect("own", "1/t1", "2/t2", "3/t3", "4/t3", "5/t3")

	n.terms, n.state.Log = []raft.Term{0, 1, 2, 3, 4}, nil
	n.state.Snapshot = course.Snapshot{Last: raft.EntryID{Index: 4, Term: 4}, Data: []byte("installed")}
	expect("installed", "1/t1", "2/t2", "3/t3", "4/t4")
	if text, _ := os.ReadFile(filepath.Join(dir, logFile)); bytes.Count(text, []byte("\n")) != 1 {
		t.Errorf("the file has not shrunk:\n%s", text)
	}
}
