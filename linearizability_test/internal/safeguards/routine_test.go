//go:build unix

package safeguards

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// routines are ordinary work, which must lose no write and set off no safeguard.
var routines = []struct {
	name string
	run  func(*busyCluster)
}{
	{"backup", backUpAndRestore},
	{"snapshot", catchUpFromSnapshot},
	{"mistakes", makeMistakes},
	{"stray files", leaveStrayFiles},
	{"join", join},
	{"leader leaves", leaderLeaves},
	{"follower is removed", removeFollower},
	{"rolling restart", restartAll},
}

func TestRoutines(t *testing.T) {
	level.CI(t)
	forBothPrograms(t, func(t *testing.T, p *program, path string) {
		c := startBusyCluster(t, p, path)
		for _, r := range routines {
			t.Log(r.name)
			r.run(c)
			c.wantHealthy()
		}
		c.stop()
	})
}

func TestPairsOfRoutines(t *testing.T) {
	level.Night(t)
	forBothPrograms(t, func(t *testing.T, p *program, path string) {
		for i, a := range routines {
			for _, b := range routines[i:] {
				t.Run(a.name+" and "+b.name, func(t *testing.T) {
					t.Parallel()
					c := startBusyCluster(t, p, path)
					var both sync.WaitGroup // a failure ends only the goroutine of its routine
					both.Go(func() { a.run(c) })
					both.Go(func() { b.run(c) })
					if both.Wait(); !t.Failed() {
						c.wantHealthy()
						c.stop()
					}
				})
			}
		}
	})
}

// The backup is tried out on a separate node, while its cluster continues.
func backUpAndRestore(c *busyCluster) {
	before := c.acknowledged()
	restored := c.newNodes(1)[0]
	c.mustRun("restore", c.backUp(), "--id", "1", "--data-dir", restored.dir)
	restored.start()
	restored.eventually("begins its cluster", func() error { return restored.f.program.init(restored, "1") })
	restored.wantKeys(before)
	restored.stopCleanly()
}

func (c *busyCluster) backUp() (file string) {
	file = filepath.Join(c.TempDir(), "backup")
	c.eventually("has a backup", func() error { return c.try("backup", file, "--endpoints", c.anyMember().http) })
	return file
}

// A follower is down until the leader has deleted the entries that it lacks.
func catchUpFromSnapshot(c *busyCluster) {
	n := c.claim(isFollower)
	defer n.release()
	c.eventually("sends a snapshot", func() error {
		n.stopCleanly()
		c.compactLog()
		n.resume()
		if !n.hasLogged(receivingSnapshot) {
			return errors.New("a new leader still had the entries")
		}
		return nil
	})
}

// compactLog returns when the leader has deleted all entries that it has now.
func (c *busyCluster) compactLog() {
	// The store deletes entries only after it has flushed its state, which large values bring about.
	large := strings.Repeat("x", 1<<20)
	last, since := c.leaderStatus().LastIndex, time.Now()
	c.eventually("compacts its log", func() error {
		// A leader that has sent a snapshot keeps its log for a minute, unless it restarts.
		if time.Since(since) > 10*time.Second {
			leader := c.claim(isLeader)
			defer leader.release()
			leader.restart()
			since = time.Now()
		}
		_, _ = c.anyMember().request(c.Context(), http.MethodPut, "/api/kv/large", large) // is repeated anyway
		if first := c.leaderStatus().FirstIndex; first <= last+1 {
			return fmt.Errorf("it still begins at entry %d", first)
		}
		return nil
	})
}

// Each command names a directory that is in use, and must fail.
func makeMistakes(c *busyCluster) {
	backup := c.backUp()
	c.forEachMember(func(n member) {
		id, elsewhere := strconv.Itoa(n.id), *n.node
		elsewhere.move()
		mistakes := [][]string{
			c.program.args(n.node),
			c.program.args(&elsewhere),
			{"restore", backup, "--id", id, "--data-dir", n.dir},
			{"restore", n.dir, "--id", id, "--data-dir", filepath.Join(c.TempDir(), "new")},
		}
		if c.program.name == "balsa" {
			mistakes = append(mistakes,
				[]string{"inspect", n.dir},
				[]string{"recover", "--id", id, "--data-dir", n.dir},
				[]string{"recover", "--id", id, "--data-dir", n.dir, "--i-know-data-may-be-lost"})
		} else {
			// A POSIX lock does not exclude its own process, which may know the directory by another name.
			link := filepath.Join(c.TempDir(), "link")
			check(c, os.Symlink(n.dir, link))
			c.mustRun("misuse", n.dir, "--endpoints", n.http)
			c.mustRun("misuse", link, "--endpoints", n.http)
		}
		for _, args := range mistakes {
			if code, output := c.run(args...); code != exitError {
				c.Fatalf("%q ends with code %d: %s", args, code, output)
			}
		}
	})
}

// A file manager leaves its files in every folder. They are there when a node starts, and vanish later.
func leaveStrayFiles(c *busyCluster) {
	n := c.claim(isLeader)
	defer n.release()
	folders, err := fs.Glob(os.DirFS(n.dir), "*/LOCK") // those of the log and the state
	check(c, err)
	var files []string
	for _, folder := range append(folders, ".") {
		for _, name := range []string{".DS_Store", "._000002.log", "Thumbs.db"} {
			file := filepath.Join(n.dir, filepath.Dir(folder), name)
			check(c, os.WriteFile(file, []byte("stray"), 0o644))
			files = append(files, file)
		}
	}
	c.awaitWrites()
	n.restart()
	for _, file := range files {
		check(c, os.Remove(file))
	}
}

func join(c *busyCluster) {
	n := c.newMember()
	n.resume()
	c.add(n)
}

func leaderLeaves(c *busyCluster) {
	n := c.claim(isLeader)
	defer n.release()
	c.remove(n, func() error { return c.try("remove", strconv.Itoa(n.id), "--endpoints", n.http) })
}

func removeFollower(c *busyCluster) {
	n := c.claim(isFollower)
	defer n.release()
	c.remove(n, func() error { return c.try("remove", strconv.Itoa(n.id), "--endpoints", c.anyMember().http) })
}

func restartAll(c *busyCluster) { c.forEachMember(member.restart) }
