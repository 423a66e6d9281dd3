package node

import "testing"

type sizedMachine struct{ StateMachine }

func (sizedMachine) SnapshotSize() int { return 7 }

func TestSnapshotSizeComesFromStateMachineUnlessLogIsLimited(t *testing.T) {
	cfg, err := Config{StateMachine: sizedMachine{}}.withDefaults()
	if check(t, err); cfg.SnapshotSize() != 7 {
		t.Errorf("the size is %d, want 7", cfg.SnapshotSize())
	}
	for _, limited := range []Config{{MaxLogBytes: 1 << 30}, {MaxLogEntries: 1 << 30}} {
		limited.StateMachine = sizedMachine{}
		if cfg, _ := limited.withDefaults(); cfg.SnapshotSize != nil {
			t.Errorf("snapshots come before the limits of %d entries and %d bytes", cfg.MaxLogEntries, cfg.MaxLogBytes)
		}
	}
}
