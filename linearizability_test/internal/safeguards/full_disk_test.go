//go:build unix

package safeguards

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// moveToOwnDisk gives the node an empty directory on a disk of 256 MiB.
func (n *node) moveToOwnDisk() {
	dir := n.f.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=256m", "balsa", dir).CombinedOutput(); err != nil {
		n.f.Skipf("needs root on Linux, to mount a file system: %s", out)
	}
	n.f.Cleanup(func() { check(n.f, exec.Command("umount", "-l", dir).Run()) })
	n.dir = dir
}

func (n *node) wantReserve() {
	n.f.Helper()
	n.eventually("has a reserve", func() error {
		var file syscall.Stat_t
		err := syscall.Stat(filepath.Join(n.dir, "reserve", "0"), &file)
		if err == nil && file.Blocks*512 < 32<<20 {
			err = errors.New("its file holds no space")
		}
		return err
	})
}

// fillDisk takes all free space, as another program might, and returns the path of the file.
func (n *node) fillDisk() string {
	filler, err := os.Create(filepath.Join(n.dir, "filler"))
	check(n.f, err)
	defer filler.Close()
	for zeros := make([]byte, 1<<20); err == nil; {
		_, err = filler.Write(zeros)
	}
	return filler.Name()
}

func diskIsFull(f fixture) {
	n := f.newNodes(1)[0]
	n.moveToOwnDisk()
	startAll([]*node{n})
	wantToSurviveFullDisk(n)
}

// Copying a data directory copies the files that reserve disk space, but not the space that was allocated to them.
func diskIsFullAfterCopy(f fixture) {
	n := f.newNodes(1)[0]
	n.moveToOwnDisk()
	startAll([]*node{n})
	n.wantReserve()
	n.stop()
	old := n.dir
	n.moveToOwnDisk()
	check(f, exec.Command("cp", "-a", old+"/.", n.dir).Run())
	n.start()
	n.want("first")
	wantToSurviveFullDisk(n)
}

// Another program fills the disk. The node keeps running, even after a restart.
func wantToSurviveFullDisk(n *node) {
	n.wantReserve()
	filler := n.fillDisk()
	n.wantRejection("no room for more data")
	n.Kill()
	n.start()
	n.want("first")

	check(n.f, os.Truncate(filler, 0))
	n.write("afterwards")
}

// Nodes with full disks must keep the entries that a stopped member needs. That member's disk may be just as full, and a
// snapshot would then not fit.
func TestNodeCatchesUpFromLogsOnFullDisks(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forBothPrograms(t, func(t *testing.T, p *program, path string) {
		nodes := fixture{t, p, [3]string{path, path, path}}.newNodes(3)
		for _, n := range nodes {
			n.moveToOwnDisk()
			n.flags = []string{"--log-retention", "800"} // the log shrinks to 50 entries if no member needs more
		}
		down, others := startAll(nodes)[2], nodes[:2]
		down.stop()
		for range 200 {
			others[0].write("missed")
		}
		for _, n := range others {
			n.wantReserve()
			n.fillDisk()
		}
		others[0].wantRejection("no room for more data")
		time.Sleep(3 * time.Second) // a full node compacts its log once a second
		down.start()
		down.want("missed")
		if down.hasLogged(receivingSnapshot) {
			t.Error("the node has needed a snapshot")
		}
	})
}
