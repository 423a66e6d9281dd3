package linearizability_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// A node can have its own disk: the file system of balsa torture --faults power, with some more
// faults. A process of its own serves it, and unmounts it even if the test is killed.
const diskPackage = "balsa/api/torture/internal/volatile/testdata/faulty"

// The commands of that process. Each state lasts until the next one.
const (
	diskIsHealthy   = "healthy"
	diskIsBroken    = "broken"
	diskIsReadOnly  = "read-only"
	diskIsFull      = "full"
	diskHangs       = "hanging"
	diskStallsSyncs = "stalled syncs"
	diskSyncsSlowly = "slow syncs"
	diskFailsOnce   = "failing sync"
	diskLosesPower  = "power off"
	diskGetsPower   = "power on"
)

var buildDisk = sync.OnceValues(func() (string, error) {
	path := filepath.Join(scratchDir, "faulty")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", path, diskPackage).CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	return path, nil
})

// lacksFUSE returns what this machine lacks to mount a disk, or "".
var lacksFUSE = sync.OnceValue(func() string {
	if runtime.GOOS != "linux" {
		return "Linux, for FUSE"
	}
	program, err := buildDisk()
	if err != nil {
		return "" // the test fails instead
	}
	d, err := mountDisk(program, filepath.Join(scratchDir, "disk"))
	if err != nil {
		return fmt.Sprintf("FUSE (%v)", err)
	}
	_ = d.unmount() // the test would report the same failure
	return ""
})

// disk is the process that serves a disk.
type disk struct {
	server   *exec.Cmd
	commands io.WriteCloser
	answers  *bufio.Reader
}

func mountDisk(program, dir string) (*disk, error) {
	d := &disk{server: exec.Command(program, dir)}
	answers, err := d.server.StdoutPipe()
	if err != nil {
		return nil, err
	}
	d.answers, d.server.Stderr = bufio.NewReader(answers), d.server.Stdout
	if d.commands, err = d.server.StdinPipe(); err != nil {
		return nil, err
	}
	if err := errors.Join(os.MkdirAll(dir, 0o700), d.server.Start()); err != nil {
		return nil, err
	}
	return d, d.awaitAnswer()
}

func (d *disk) awaitAnswer() error {
	if line, _ := d.answers.ReadString('\n'); line != "ok\n" {
		return fmt.Errorf("%s; %w", strings.TrimSpace(line), d.unmount())
	}
	return nil
}

func (d *disk) unmount() error {
	d.commands.Close()
	out, _ := io.ReadAll(d.answers)
	if err := d.server.Wait(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// startClusterOnDisks is like startCluster, but gives each node its own disk.
func startClusterOnDisks(t *testing.T, n int) *cluster {
	t.Helper()
	c := prepareCluster(t, n)
	if missing := lacksFUSE(); missing != "" {
		t.Skip("this needs " + missing)
	}
	onOwnDisks(c)
	c.bootstrap(n)
	return c
}

func onOwnDisks(c *cluster) {
	for _, p := range c.nodes {
		p.onItsOwnDisk()
	}
}

// onItsOwnDisk mounts a disk at the node's data directory until the test ends.
func (p *process) onItsOwnDisk() {
	p.t.Helper()
	program, err := buildDisk()
	if err == nil {
		p.disk, err = mountDisk(program, p.Dir)
	}
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() {
		fmt.Fprintln(p.disk.commands, diskIsHealthy) // not even SIGKILL ends a wait for the disk
		p.kill()
		if err := p.disk.unmount(); err != nil {
			p.t.Errorf("unmounting %s: %v", p.Dir, err)
		}
	})
}

// tellDisk sends a command to the disk of the node, and returns a function that makes it healthy.
func (p *process) tellDisk(command string) (repair func()) {
	p.t.Helper()
	fmt.Fprintln(p.disk.commands, command) // after a failure, there is no answer
	if err := p.disk.awaitAnswer(); err != nil {
		p.t.Fatalf("the disk of n%d, %s: %v", p.ID, command, err)
	}
	return func() { p.tellDisk(diskIsHealthy) }
}
