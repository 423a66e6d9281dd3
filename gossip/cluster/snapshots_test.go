package cluster

import (
	"testing"
	"testing/synctest"

	"balsa/raft/node"
)

// forgetful is a machine whose commands do not change its state.
type forgetful struct {
	text
	marshaled int
}

func (*forgetful) Apply([]byte) []byte { return nil }

func (m *forgetful) MarshalBinary() ([]byte, error) {
	m.marshaled++
	return m.b, nil
}

// proposeMiB runs a replica for that many MiB of commands, and returns the number of snapshots that they cause.
func proposeMiB(t *testing.T, cfg Config, m *forgetful, total int) (snapshots int) {
	r, err := Replicate(t.Context(), inMemory(cfg), m)
	check(t, err)
	defer func() { check(t, r.Close()) }()
	check(t, r.Read(testContext(t), func() { snapshots = -m.marshaled }))
	for range 8 * total {
		_, err := r.Propose(testContext(t), make([]byte, 128<<10))
		check(t, err)
		synctest.Wait()
	}
	check(t, r.Read(testContext(t), func() { snapshots += m.marshaled }))
	return snapshots
}

func TestOnlySmallStateGetsEarlySnapshots(t *testing.T) {
	for name, test := range map[string]struct {
		stateBytes int
		limits     node.Config
		want       int
	}{
		"small":            {want: 1},
		"large":            {stateBytes: 2 << 20},
		"limit of bytes":   {limits: node.Config{MaxLogBytes: 1 << 30}},
		"limit of entries": {limits: node.Config{MaxLogEntries: 1000}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				cfg, m := testConfig(t, 1), &forgetful{b: make([]byte, test.stateBytes)}
				cfg.Node = test.limits
				if got := proposeMiB(t, cfg, m, 9); got != test.want {
					t.Errorf("%d snapshots, want %d", got, test.want)
				}
			})
		})
	}
}
