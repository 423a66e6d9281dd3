package simulation

import (
	"math/rand/v2"
	"time"

	"balsa/raft"
)

// plan contains the parameters of a run that the seed determines.
type plan struct {
	voters, spares int
	// fewestVoters is how many voters remain after all removals.
	fewestVoters  int
	clients, keys int
	thinkTime     time.Duration // maximum pause of a client between two requests
	largeValue    int           // maximum size of a large value, in bytes
	// duration is the time during which faults occur, pause the maximum time between
	// two faults, and downtime the maximum time for which a server is down.
	duration, pause, downtime time.Duration
	network                   quality
	faults                    []fault
	// aftermath is the time for which the clients continue after the last fault.
	aftermath time.Duration
	// diskDelay is the maximum duration of a write, unless a fault makes the disk slow.
	diskDelay    time.Duration
	expiringKeys int // at a time
	// checkTimeout limits Porcupine, in real time. It usually needs milliseconds.
	checkTimeout time.Duration
	// usesRPC connects the servers with package rpc. Otherwise, the network carries single messages, which
	// it can also duplicate and reorder.
	usesRPC bool
	audits  bool // see audit.go
	// crashesInRecovery makes the power fail during some starts, and after some snapshots.
	crashesInRecovery bool
	disturbsSnapshots bool // see world.disturbSnapshot

	tail, tailBytes, maxLog, memTable int
	limits                            raft.Config
	ignoreConnectionLoss              bool
}

// pick returns one of the values at random.
func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

func randomPlan(rng *rand.Rand) plan {
	p := plan{
		voters: pick(rng, 1, 2, 3, 3, 3, 5, 5, 5), spares: 2, fewestVoters: pick(rng, 1, 2, 3),
		checkTimeout: 10 * time.Second, aftermath: time.Second, expiringKeys: 4, crashesInRecovery: true,
		disturbsSnapshots: true,
		usesRPC:           rng.IntN(2) == 0, audits: rng.IntN(4) == 0,
		diskDelay: pick[time.Duration](rng, 0, 500, 500, 5000) * time.Microsecond,
		clients:   3 + rng.IntN(5), keys: 2 + rng.IntN(4),
		thinkTime: pick[time.Duration](rng, 200, 400, 1000) * time.Millisecond, largeValue: pick(rng, 600, 600, 600, 600, 6_000, 6_000, 6_000, 120_000),
		duration: 15 * time.Second, pause: pick[time.Duration](rng, 500, 1000, 2000) * time.Millisecond,
		downtime: pick[time.Duration](rng, 50, 500, 3000) * time.Millisecond,
		network:  randomNetwork(rng), faults: randomFaults(rng),
		tail: pick(rng, 5, 20, 100), tailBytes: pick(rng, 10_000, 1_000_000, 64<<20), maxLog: pick(rng, 10, 50, 300),
		memTable:             pick(rng, 64<<10, 256<<10, 1<<20),
		ignoreConnectionLoss: rng.IntN(4) == 0,
		limits: raft.Config{
			MaxMessageBytes:   pick(rng, 1, 1000, 100_000, 0),
			MaxWindowMessages: pick(rng, 1, 3, 0),
			MaxWindowBytes:    pick(rng, 1000, 0),
			MaxUnappliedBytes: pick(rng, 400_000, 0),
			MaxApplyBytes:     pick(rng, 1, 1000, 0),
			CacheBytes:        pick(rng, 1, 1000, 100_000, 0),
			MaxPromotionLag:   pick(rng, 10, 100, 0),
		},
	}
	if rng.IntN(16) == 0 {
		// A long run covers the end of periods that last a minute, such as that for
		// which a log is kept after its reader has received a snapshot.
		p.duration, p.pause, p.thinkTime = 6*p.duration, 8*p.pause, 4*p.thinkTime
		p.clients = 3
	}
	return p
}

func randomNetwork(rng *rand.Rand) quality {
	q := quality{
		delay: pick[time.Duration](rng, 100, 500, 2000) * time.Microsecond, jitter: pick[time.Duration](rng, 100, 1000, 10_000) * time.Microsecond,
		ordered: rng.IntN(2) == 0, breaks: pick(rng, 0, 0.02, 0.1),
	}
	if rng.IntN(2) == 0 {
		q.loss = pick(rng, 0.01, 0.05, 0.15)
	}
	if rng.IntN(2) == 0 {
		q.duplicates = pick(rng, 0.02, 0.2)
	}
	if rng.IntN(2) == 0 {
		q.late, q.lateness = pick(rng, 0.01, 0.05), pick[time.Duration](rng, 50, 500, 3000)*time.Millisecond
	}
	return q
}
