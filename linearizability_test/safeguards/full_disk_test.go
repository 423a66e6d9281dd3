//go:build unix

package safeguards

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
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

func diskIsFull(f fixture) {
	n := f.newNodes(1)[0]
	n.moveToOwnDisk()
	startAll([]*node{n})
	wantToSurviveFullDisk(n)
}

// A copy of the reserve has the same files, but none of their space.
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
	filler, err := os.Create(filepath.Join(n.dir, "filler"))
	check(n.f, err)
	defer filler.Close()
	for zeros := make([]byte, 1<<20); err == nil; {
		_, err = filler.Write(zeros)
	}
	n.wantRejection("no room for more data")
	n.Kill()
	n.start()
	n.want("first")

	check(n.f, filler.Truncate(0))
	n.write("afterwards")
}
