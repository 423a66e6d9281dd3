package linearizability_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"balsa/api/client"
	"balsa/linearizability_test/testcluster"
)

// diskNemeses inject disk failures into running nodes.
var diskNemeses = []combination{
	{workload: "mixed", sample: true, nemesis: allLosePower},
	{
		workload: "lists",
		name:     "leader's disk fails",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 2, leaders: 2, elections: 2},
		inject:   repeat(time.Second, diskFails),
	},
	{
		workload: "followers",
		name:     "leader's disk becomes read-only",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 2, leaders: 2, elections: 2},
		inject:   repeat(time.Second, diskReadOnly),
	},
	{
		workload: "registers",
		name:     "leader's disk full",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 2, leaders: 2, elections: 2},
		inject:   repeat(time.Second, diskFull(theLeader)),
	},
	{
		workload: "followers",
		name:     "follower's disk full",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 2},
		inject:   repeat(time.Second, diskFull(oneFollower)),
	},
	{
		workload:      "mixed",
		name:          "most disks full",
		needs:         lacksFUSE,
		prepare:       onOwnDisks,
		required:      requirement{faults: 2},
		inject:        repeat(time.Second, diskFull(func(s *testRun) []*process { return s.randomNodes(2) })),
		stopsMajority: true,
	},
	{
		workload: "counters",
		name:     "a sync fails",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 2},
		inject:   repeat(time.Second, failingSync),
	},
}

// endsWith waits until the node exits. It must exit with an error, and the last line of its log
// must contain all the given words.
func (p *process) endsWith(words ...string) {
	p.t.Helper()
	if p.waitExit() == 0 {
		p.t.Errorf("n%d exited without an error", p.ID)
	}
	last := p.Output().Tail(1)
	for _, w := range words {
		if !strings.HasPrefix(last, "balsa: ") || !strings.Contains(last, w) {
			p.t.Errorf("the last line of n%d is %q, want %q", p.ID, last, w)
		}
	}
}

// allLosePower simulates a power failure of all nodes, which loses all unsynced data. Killing
// the processes would not lose it, because the operating system still writes it to disk.
var allLosePower = nemesis{
	name:          "power failure of all nodes",
	needs:         lacksFUSE,
	prepare:       onOwnDisks,
	required:      requirement{faults: 2, leaders: 2, elections: 2},
	inject:        repeat(2*time.Second, powerFailure),
	stopsMajority: true,
}

func powerFailure(_ context.Context, s *testRun) {
	recovered := s.fault("power failure", s.nodes...)
	cutPower(s.nodes)
	for _, p := range s.nodes {
		p.start()
	}
	s.waitReady()
	recovered()
}

// cutPower ends nodes at the same moment, and discards what they have not synced.
func cutPower(nodes []*process) {
	for _, p := range nodes {
		p.tellDisk(diskLosesPower)
	}
	for _, p := range nodes {
		p.Signal(os.Kill)
	}
	for _, p := range nodes {
		p.tellDisk(diskGetsPower) // a node that waits for a sync ends only now
		p.kill()
	}
}

// diskFails makes every read and write of the leader fail. The leader must exit.
func diskFails(_ context.Context, s *testRun) {
	victim := s.waitForLeader()
	recovered := s.fault("disk failed", victim)
	victim.tellDisk(diskIsBroken)
	victim.endsWith("input/output error", "check the disk")
	victim.remountDisk()
	victim.start()
	s.waitReady()
	recovered()
}

// diskReadOnly makes the leader's file system read-only, as Linux does when it finds a damaged
// one. The node must exit with a clear message, and again if it is restarted before the disk
// is repaired.
func diskReadOnly(_ context.Context, s *testRun) {
	victim := s.waitForLeader()
	recovered := s.fault("disk read-only", victim)
	victim.tellDisk(diskIsReadOnly)
	victim.endsWith("check the disk")
	victim.start()
	victim.endsWith("read-only file system")
	victim.remountDisk()
	victim.start()
	s.waitReady()
	recovered()
}

// remountDisk ends a fault that has cost the unsynced data. The node must be stopped.
func (p *process) remountDisk() {
	p.t.Helper()
	p.tellDisk(diskIsHealthy)
	p.tellDisk(diskGetsPower)
}

// diskFull returns a function that takes away all free space of some nodes. They must keep
// running, and start again. If too few nodes have room, only deletions succeed.
func diskFull(choose func(*testRun) []*process) func(context.Context, *testRun) {
	return func(ctx context.Context, s *testRun) {
		victims := choose(s)
		recovered := s.fault("disk full", victims...)
		for _, p := range victims {
			p.tellDisk(diskIsFull)
		}
		for _, p := range victims {
			s.waitForStatus(p, "no room for more data")
		}
		key := []byte("full?")
		if len(victims) > len(s.nodes)/2 {
			s.waitForResult(client.ErrNoRoom, func(ctx context.Context, c *client.Client) error {
				_, err := c.Put(ctx, key, key)
				return err
			})
		} else {
			s.waitForWrites(50)
		}
		s.waitForResult(nil, func(ctx context.Context, c *client.Client) error {
			_, err := c.Delete(ctx, key)
			if errors.Is(err, client.ErrNotFound) {
				return nil
			}
			return err
		})
		victims[0].kill()
		victims[0].start()
		s.waitForStatus(victims[0], "no room for more data")
		for _, p := range victims {
			if err := p.died(); err != nil {
				s.t.Fatal(err)
			}
			p.tellDisk(diskIsHealthy)
		}
		s.waitReady()
		recovered()
	}
}

// waitForResult repeats an operation on any node until it ends with the error want, or with nil.
func (s *testRun) waitForResult(want error, do func(context.Context, *client.Client) error) {
	s.t.Helper()
	testcluster.Eventually(s.t, "an operation on a full cluster", func(ctx context.Context) error {
		if err := do(ctx, s.randomNodes(1)[0].client); !errors.Is(err, want) {
			return fmt.Errorf("it ends with %v, want %v", err, want)
		}
		return nil
	})
}

// failingSync makes one sync of a node fail. The node must exit at once, because it is unknown
// whether the data is on disk, and the next sync would succeed even if it is not.
func failingSync(_ context.Context, s *testRun) {
	victim := s.randomNodes(1)[0]
	recovered := s.fault("a sync fails", victim)
	victim.tellDisk(diskFailsOnce)
	victim.endsWith("input/output error", "check the disk")
	victim.start()
	s.waitReady()
	recovered()
}
