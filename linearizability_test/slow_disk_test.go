package linearizability_test

import (
	"context"
	"time"

	"balsa/api/load"
)

// slowDiskNemeses slow down disks or make them hang. Writes must continue, with or without the
// affected leader.
var slowDiskNemeses = []combination{
	{
		workload: "registers", sample: true,
		name:     "leader's disk hangs",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 1, leaders: 1},
		inject:   slowDisks(theLeader, diskHangs),
	},
	{
		workload: "counters",
		name:     "follower's disk hangs",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 1},
		inject:   slowDisks(oneFollower, diskHangs),
	},
	{
		workload: "lists",
		name:     "leader's disk syncs slowly",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 1, leaders: 1},
		timeout:  slowTimeout,
		inject:   slowDisks(theLeader, diskSyncsSlowly),
	},
	{
		workload: "followers",
		name:     "follower's disk syncs slowly",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 1},
		timeout:  slowTimeout,
		inject:   slowDisks(oneFollower, diskSyncsSlowly),
	},
	{
		workload: "registers",
		name:     "all disks sync slowly",
		needs:    lacksFUSE,
		prepare:  onOwnDisks,
		required: requirement{faults: 1, leaders: 1},
		timeout:  slowTimeout,
		inject:   slowDisks(leaderLast, diskSyncsSlowly),
	},
}

const (
	// slowFor is how long a disk or a link is slow. It is longer than maxWriteGap. Otherwise, a
	// cluster that accepts no writes in this time would pass.
	slowFor = maxWriteGap + 2*time.Second
	// slowTimeout is the timeout of clients that must wait for a slow disk or link.
	slowTimeout = maxWriteGap - time.Second
)

// leaderLast returns all nodes. If the disk of the leader becomes slow before the others, the leader
// transfers its leadership. With such disks, the election that follows can take longer than maxWriteGap.
func leaderLast(s *testRun) []*process {
	leader := s.waitForLeader()
	return append(s.others(leader), leader)
}

// slowDisks repeatedly puts the disks of the victims into a state in which they are slow.
func slowDisks(victims func(*testRun) []*process, state string) func(context.Context, *testRun) {
	return repeat(time.Second, func(_ context.Context, s *testRun) {
		chosen := victims(s)
		defer s.fault("slow disk", chosen...)()
		for _, p := range chosen {
			defer p.tellDisk(state)()
		}
		load.Pause(s.t.Context(), slowFor)
	})
}
