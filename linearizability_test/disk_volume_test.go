package linearizability_test

import (
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// A node can have its own file system for its data. Its disk can then be full or lose power
// without affecting other nodes.

// lacksRoot returns what this process lacks to mount file systems, or "".
func lacksRoot() string {
	if os.Geteuid() != 0 {
		return "root, to mount file systems"
	}
	return ""
}

// mounted mounts a file system at the node's data directory until the test ends. The arguments
// are those of mount(8), without the directory.
//
// A shell unmounts it, so that this also happens if the test is killed. It waits for a line
// from this process or for its end. In the latter case it sleeps first, because a mount
// command of this process may still be running.
func (p *process) mounted(arguments ...string) {
	p.t.Helper()
	guard := exec.Command("sh", "-c", `trap "" HUP INT TERM; read -r _ || sleep 2; fsfreeze -u "$0" 2>/dev/null; umount -l "$0"`, p.Dir)
	testIsOver, err := guard.StdinPipe()
	if err != nil {
		p.t.Fatal(err)
	}
	if err := os.MkdirAll(p.Dir, 0o755); err != nil {
		p.t.Fatal(err)
	}
	if err := guard.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		p.kill()
		_, _ = io.WriteString(testIsOver, "\n")
		if err := guard.Wait(); err != nil {
			p.t.Errorf("unmounting %s: %v", p.Dir, err)
		}
	})
	p.mount(arguments...)
}

func (p *process) mount(arguments ...string) {
	p.t.Helper()
	p.command("mount", append(arguments, p.Dir)...)
}

// command runs a program that must succeed.
func (p *process) command(name string, arguments ...string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, name, arguments...).CombinedOutput(); err != nil {
		p.t.Fatalf("%s %s: %v\n%s", name, strings.Join(arguments, " "), err, out)
	}
}

// image returns the path of the image file for onItsOwnDisk.
func (p *process) image() string { return p.Dir + ".img" }

// onItsOwnDisk gives the node its own file system, which can lose power.
func (p *process) onItsOwnDisk() {
	p.t.Helper()
	image, err := os.Create(p.image())
	if err == nil {
		err = image.Truncate(1 << 30) // a sparse file
	}
	if err != nil {
		p.t.Fatal(err)
	}
	image.Close()
	p.command("mkfs.ext4", "-q", "-F", p.image())
	p.mounted("-o", "loop", p.image())
}

// losesPower simulates a power failure of the disk. Data that was synced is available after
// powerReturns; all other data, which was only in the memory of the operating system, is lost.
// In between, every read and write fails.
func (p *process) losesPower() {
	p.t.Helper()
	if err := shutDown(p.Dir); err != nil {
		p.t.Fatalf("cannot shut down the file system of n%d: %v", p.ID, err)
	}
}

// powerReturns mounts the disk again. The node must be stopped.
func (p *process) powerReturns() {
	p.t.Helper()
	p.command("umount", p.Dir)
	p.mount("-o", "loop", p.image())
}
