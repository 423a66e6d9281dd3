package linearizability_test

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"balsa/api/load"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
)

// damageNemeses damage the data of a stopped node while the others keep running.
var damageNemeses = []combination{
	{
		workload: "registers", sample: true,
		name:     "newest log file truncated",
		required: requirement{faults: 3},
		inject: damagesLog(func(s *testRun, file string, length int64) error {
			return os.Truncate(file, length-min(length, 1+s.rng.Int64N(32<<10)))
		}),
	},
	{
		workload: "lists",
		name:     "newest log file deleted",
		required: requirement{faults: 3},
		inject: damagesLog(func(_ *testRun, file string, _ int64) error {
			return os.Remove(file)
		}),
	},
	{
		workload: "mixed",
		name:     "bit flipped in the newest log file",
		flags:    []string{"--stabilization-time", "1s"},
		required: requirement{faults: 3},
		inject: damagesLog(func(s *testRun, file string, length int64) error {
			return flipBit(file, length-1-s.rng.Int64N(min(length, 64<<10)), s.rng.IntN(8))
		}),
	},
	{
		workload: "counters",
		name:     "log replaced by an older copy",
		required: requirement{faults: 2},
		inject:   repeat(time.Second, olderCopy("log")),
	},
	{
		workload: "registers",
		name:     "data directory replaced by an older copy",
		required: requirement{faults: 2},
		inject:   repeat(time.Second, olderCopy(".")),
	},
	{
		workload: "followers",
		name:     "data directory wiped",
		flags:    []string{"--stabilization-time", "1s"},
		required: requirement{faults: 2},
		inject: repeat(time.Second, func(ctx context.Context, s *testRun) {
			victim := s.randomNodes(1)[0]
			recovered := s.fault("wiped", victim)
			victim.kill()
			s.rejoin(victim)
			recovered()
		}),
	},
	{
		workload: "stale",
		name:     "data directories swapped",
		required: requirement{faults: 2},
		inject:   repeat(time.Second, swapped),
	},
}

// damagesLog returns a function that repeatedly kills a node, damages the newest file of its
// log, and restarts it. There are three possible outcomes:
//
//   - The log seems to end earlier. The node detects this by its tail marker and recovers the
//     lost entries from the other nodes.
//   - The node detects a damaged file and exits with the advice to replace it. The
//     test follows this advice.
//   - The lost entries were never acknowledged, so nothing has to be done.
//
// At least one node must detect a loss.
func damagesLog(damage func(s *testRun, file string, length int64) error) func(context.Context, *testRun) {
	return func(ctx context.Context, s *testRun) {
		wiped := 0
		repeat(time.Second, func(_ context.Context, s *testRun) {
			victim := s.randomNodes(1)[0]
			recovered := s.fault("log damaged", victim)
			victim.kill()
			newest, length := victim.newestLogFile()
			if err := damage(s, newest, length); err != nil {
				s.t.Fatal(err)
			}
			victim.start()
			if victim.exitsWith(fmt.Sprintf("run `balsa remove %d`", victim.ID)) {
				wiped++
				s.rejoin(victim)
			}
			s.waitReady()
			recovered()
		})(ctx, s)

		detected := wiped
		for _, p := range s.nodes {
			detected += p.logCount(recoveringMessage)
		}
		s.t.Logf("nodes detected the damage %d times and had to be wiped %d times", detected, wiped)
		if detected == 0 {
			s.t.Error("no node has detected the damage")
		}
	}
}

const recoveringMessage = "the disk has lost the end of the log; recovering it from the leader"

// newestLogFile returns the newest file of the node's log and its length without the padding.
func (p *process) newestLogFile() (name string, length int64) {
	p.t.Helper()
	files, err := fs.Glob(os.DirFS(p.Dir), "log/*.log")
	if err != nil || len(files) == 0 {
		p.t.Fatalf("log files of n%d: %v, %v", p.ID, files, err)
	}
	name = filepath.Join(p.Dir, slices.Max(files))
	data, err := os.ReadFile(name)
	if err != nil {
		p.t.Fatal(err)
	}
	return name, int64(len(bytes.TrimRight(data, "\x00")))
}

// exitsWith reports whether the node exits instead of serving requests. If it exits, the last
// line of its log must contain the advice.
func (p *process) exitsWith(advice string) bool {
	p.t.Helper()
	for ctx := p.t.Context(); ctx.Err() == nil; load.Pause(ctx, 20*time.Millisecond) {
		if !p.Running() {
			p.endsWith(advice)
			return true
		}
		if _, err := p.status(ctx); err == nil {
			return false // the log is open
		}
	}
	return false
}

func flipBit(name string, at int64, bit int) error {
	file, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	b := make([]byte, 1)
	if _, err := file.ReadAt(b, at); err != nil {
		return err
	}
	b[0] ^= 1 << bit
	_, err = file.WriteAt(b, at)
	return err
}

// rejoin wipes the data directory of a stopped node, removes the node from the members, and
// lets it join again as a new one.
func (s *testRun) rejoin(p *process) {
	s.t.Helper()
	p.wipe()
	p.start()
	s.waitForStatus(p, "data directory")
	s.remove(p)
	s.waitForMembers("the new voter", func(m wire.Membership) bool {
		return m.Change == nil && slices.Contains(m.Voters, uint64(p.ID))
	})
}

// wipe empties the data directory of a stopped node.
func (p *process) wipe() {
	p.t.Helper()
	entries, err := os.ReadDir(p.Dir)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(p.Dir, e.Name())); err != nil {
			p.t.Fatal(err)
		}
	}
}

// waitForStatus waits until the status message of a node contains the given words.
func (s *testRun) waitForStatus(p *process, words string) {
	s.t.Helper()
	testcluster.Eventually(s.t, fmt.Sprintf("n%d reports %q", p.ID, words), func(ctx context.Context) error {
		if status, err := p.status(ctx); err != nil || !strings.Contains(status.Message, words) {
			return fmt.Errorf("its status is %q (error %v)", status.Message, err)
		}
		return nil
	})
}

// olderCopy returns a function that replaces a part of a follower's data directory with a copy
// that is some seconds old.
//
// If the log alone is old, the node detects this by its tail marker. If the whole directory is
// old, only the leader can detect it, because it knows which entries the node has acknowledged.
// The leader must therefore keep running, and docs/run/recovery.md advises against such copies.
func olderCopy(part string) func(context.Context, *testRun) {
	return func(ctx context.Context, s *testRun) {
		victim := s.others(s.waitForLeader())[s.rng.IntN(2)]
		original, copied := filepath.Join(victim.Dir, part), filepath.Join(s.t.TempDir(), "copy")
		victim.kill()
		if err := os.CopyFS(copied, os.DirFS(original)); err != nil {
			s.t.Fatal(err)
		}
		victim.start()
		s.waitReady()
		s.waitForWrites(100)

		recovered := s.fault("older data", victim)
		victim.kill()
		if err := os.RemoveAll(original); err != nil {
			s.t.Fatal(err)
		}
		if err := os.CopyFS(original, os.DirFS(copied)); err != nil {
			s.t.Fatal(err)
		}
		before := victim.logCount(recoveringMessage)
		victim.start()
		s.waitReady()
		if victim.logCount(recoveringMessage) == before {
			s.t.Errorf("n%d has not detected that its data is old", victim.ID)
		}
		recovered()
	}
}

// logCount returns how often the given words occur in the node's log.
func (p *process) logCount(words string) int {
	return strings.Count(p.Output().String(), words)
}

// swapped restarts two nodes with each other's data directories. Both must refuse to start.
func swapped(_ context.Context, s *testRun) {
	two := s.randomNodes(2)
	recovered := s.fault("swapped", two...)
	swap := func() {
		aside := two[0].Dir + ".aside"
		for _, move := range [][2]string{{two[0].Dir, aside}, {two[1].Dir, two[0].Dir}, {aside, two[1].Dir}} {
			if err := os.Rename(move[0], move[1]); err != nil {
				s.t.Fatal(err)
			}
		}
	}
	for _, p := range two {
		p.kill()
	}
	swap()
	for _, p := range two {
		p.start()
		p.endsWith("is the log of node", "give node")
	}
	swap()
	for _, p := range two {
		p.start()
	}
	s.waitReady()
	recovered()
}
