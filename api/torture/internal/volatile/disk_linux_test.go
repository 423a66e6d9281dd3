package volatile

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestMain serves a disk if the test has started this program for that. See [Disk] for the reason.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != "serve" {
		os.Exit(m.Run())
	}
	d, err := Mount(os.Args[2])
	fmt.Println(err)
	if err != nil {
		return
	}
	defer d.Close()
	var since time.Time
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		var answer any
		switch commands.Text() {
		case "sync":
			d.Sync()
		case "request":
			since = time.Now()
		case "off":
			d.PowerOff()
		case "omissions":
			answer = d.Omissions(since)
		case "on":
			answer = must(d.PowerOn()).Files
		}
		fmt.Println(answer)
	}
}

// mount changes into a new disk, and returns a function that sends it a command.
func mount(t *testing.T) (tell func(command string) (answer string)) {
	dir := filepath.Join(t.TempDir(), "disk")
	check(os.Mkdir(dir, 0o700))
	server := exec.Command(must(os.Executable()), "serve", dir)
	commands, answers := must(server.StdinPipe()), bufio.NewScanner(must(server.StdoutPipe()))
	server.Stderr = os.Stderr
	check(server.Start())
	t.Cleanup(func() {
		commands.Close()
		check(server.Wait())
	})
	if answers.Scan(); answers.Text() != "<nil>" {
		t.Skip("this test needs FUSE: ", answers.Text())
	}
	t.Chdir(dir)
	return func(command string) string {
		fmt.Fprintln(commands, command)
		if !answers.Scan() {
			t.Fatalf("%s: the server has ended", command)
		}
		check(os.Chdir(dir)) // of the new mount
		return answers.Text()
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// write writes to a file, and calls the functions before it closes it.
func write(name string, flags int, text string, then ...func(fd int) error) {
	fd := must(unix.Open(name, unix.O_CREAT|unix.O_CLOEXEC|flags, 0o600))
	defer unix.Close(fd)
	if text != "" {
		must(unix.Write(fd, []byte(text)))
	}
	for _, do := range then {
		check(do(fd))
	}
}

func syncPath(name string) {
	file := must(os.Open(name))
	defer file.Close()
	check(file.Sync())
}

func TestSyncedChangesSurvive(t *testing.T) {
	tell := mount(t)
	before, after := strings.Repeat("a", 3*pageSize), strings.Repeat("b", 3*pageSize)
	overwrite := func(flags int, then ...func(int) error) func(string) {
		return func(name string) { write(name, unix.O_WRONLY|flags, after, then...) }
	}
	with := func(do ...func(fd int) error) func(string) {
		return func(name string) { write(name, unix.O_RDWR, "", do...) }
	}
	aligned := must(unix.Mmap(-1, 0, len(after), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON))
	copy(aligned, after)
	pwrite := func(flags int) func(int) error {
		return func(fd int) error { _, err := unix.Pwritev2(fd, [][]byte{aligned}, 0, flags); return err }
	}
	mapped := func(flags int) func(int) error {
		return func(fd int) error {
			memory := must(unix.Mmap(fd, 0, len(after), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED))
			defer unix.Munmap(memory)
			copy(memory, after)
			return unix.Msync(memory, flags)
		}
	}
	replace := func(name string, then ...func(int) error) {
		write(name+".new", unix.O_WRONLY, after, then...)
		check(os.Rename(name+".new", name))
	}
	cases := []struct {
		name   string
		change func(name string)
		want   string
	}{
		{"fsync", overwrite(0, unix.Fsync), after},
		{"fdatasync", overwrite(0, unix.Fdatasync), after},
		{"O_SYNC", overwrite(unix.O_SYNC), after},
		{"O_DSYNC", overwrite(unix.O_DSYNC), after},
		{"O_DIRECT", with(func(fd int) error { _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_DIRECT); return err }, pwrite(0)), after},
		{"RWF_SYNC", with(pwrite(unix.RWF_SYNC)), after},
		{"RWF_DSYNC", with(pwrite(unix.RWF_DSYNC)), after},
		{"MS_SYNC", with(mapped(unix.MS_SYNC)), after},
		{"mmap and fsync", with(mapped(unix.MS_ASYNC), unix.Fsync), after},
		{"fsync of a link", func(name string) {
			overwrite(0)(name)
			check(os.Link(name, name+".link"))
			write(name+".link", unix.O_RDONLY, "", unix.Fsync)
		}, after},
		{"synced truncation", with(func(fd int) error { return unix.Ftruncate(fd, 1) }, unix.Fsync), "a"},
		{"append after fsync", func(name string) { overwrite(0, unix.Fsync)(name); overwrite(unix.O_APPEND)(name) }, after},
		{"rename and sync of the directory", func(name string) { replace(name); syncPath(".") }, after},
		{"fsync and rename", func(name string) { replace(name, unix.Fsync) }, after},

		{"write", overwrite(0), before},
		{"append", overwrite(unix.O_APPEND), before},
		{"O_TRUNC", overwrite(unix.O_TRUNC), before},
		{"truncate", func(name string) { check(os.Truncate(name, 5)) }, before},
		{"MS_ASYNC", with(mapped(unix.MS_ASYNC)), before},
		{"fallocate", with(func(fd int) error { return unix.Fallocate(fd, 0, 0, 1<<20) }), before},
		{"hole", with(func(fd int) error {
			return unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 10, pageSize)
		}), before},
		{"copy_file_range", func(name string) {
			from, to := must(os.Open("fsync")), must(os.OpenFile(name, os.O_WRONLY, 0))
			defer from.Close()
			defer to.Close()
			must(io.Copy(to, from))
		}, before},
		{"renames", func(name string) { overwrite(0)(name); replace(name); replace(name) }, before},
		{"new file", func(name string) { check(os.Remove(name)); overwrite(0)(name) }, ""},
		// If a kernel passes these on, Unseen and the documentation can change.
		{"syncfs", overwrite(0, unix.Syncfs), before},
		{"sync_file_range", overwrite(0, func(fd int) error {
			return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
		}), before},
	}
	for _, c := range cases {
		write(c.name, unix.O_WRONLY, before, unix.Fsync)
		c.change(c.name)
	}
	for range 2 {
		tell("on")
		for _, c := range cases {
			if got := string(must(os.ReadFile(c.name))); got != c.want {
				t.Errorf("%s: the file has %d bytes, %.20q; want %d, %.20q", c.name, len(got), got, len(c.want), c.want)
			}
		}
	}
}

func TestNothingIsSyncedWithoutPower(t *testing.T) {
	tell := mount(t)
	file := must(os.Create("file"))
	defer file.Close()
	must(file.WriteString("unsynced"))
	tell("off")
	synced := make(chan error)
	go func() { synced <- file.Sync() }()
	tell("on")
	if err := <-synced; err == nil {
		t.Error("the sync succeeded")
	}
	if _, err := file.WriteString("late"); err == nil {
		t.Error("a file from before the loss of power can be written")
	}
	if text := must(os.ReadFile("file")); len(text) > 0 {
		t.Errorf("the file has %q", text)
	}
}

func TestOldAndLargeChangesAreWrittenBack(t *testing.T) {
	l, dir := newUndoLog(), t.TempDir()
	// change writes 1 at the start of a new file with zeros, as if it changed all of it.
	change := func(inode uint64, size int64) {
		file := must(os.Create(filepath.Join(dir, fmt.Sprint(inode))))
		defer file.Close()
		check(file.Truncate(size))
		if errno := l.change(inode, int(file.Fd()), 0, size, func() syscall.Errno { must(file.Write([]byte{1})); return 0 }); errno != 0 {
			t.Fatal(errno)
		}
		if l.bytes > maxBytes || len(l.files) > maxFiles {
			t.Fatalf("the log has %d bytes of %d files", l.bytes, len(l.files))
		}
	}
	for inode := range uint64(maxFiles + 1) {
		change(100+inode, 1)
	}
	change(1, maxBytes/2+1)
	change(2, maxBytes/2+1)
	change(3, 1<<40)
	change(4, 1)
	l.files[4].since = time.Now().Add(-2 * maxAge)
	if loss := must(l.rollBack(dir)); !loss.Written || !slices.Equal(loss.Files, []string{"2"}) || l.bytes != 0 {
		t.Errorf("%+v, and %d bytes remain", loss, l.bytes)
	}
	for name, want := range map[string]byte{"100": 1, "1": 1, "2": 0, "3": 1, "4": 1} {
		file, first := must(os.Open(filepath.Join(dir, name))), make([]byte, 1)
		if must(file.Read(first)); !bytes.Equal(first, []byte{want}) {
			t.Errorf("file %s begins with %d, want %d", name, first, want)
		}
		file.Close()
	}
}

func TestCloseRepeatsUnmountThatFailed(t *testing.T) {
	programs := t.TempDir()
	const failsOnce = "#!/bin/sh\nif [ -e \"$0.failed\" ]; then : > \"$0.worked\"; else : > \"$0.failed\"; exit 1; fi\n"
	check(os.WriteFile(filepath.Join(programs, "fusermount3"), []byte(failsOnce), 0o700))
	t.Setenv("PATH", programs)
	d := &Disk{dir: filepath.Join(t.TempDir(), "disk"), log: newUndoLog(), isMounted: true}
	if _, err := d.PowerOn(); err == nil {
		t.Fatal("no error")
	}
	check(d.Close())
	if _, err := os.Stat(filepath.Join(programs, "fusermount3.worked")); err != nil {
		t.Error("the directory stays mounted: ", err)
	}
}
