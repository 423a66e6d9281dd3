package simulation

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"balsa/kv"
)

func TestStoreOutlastsStalledStateMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1, randomPlan, Bugs{}, nil)
		w.plan.voters = 3
		w.heal()
		w.bootstrap()
		defer w.background.Wait()
		defer close(w.over)
		w.raiseVersion()
		members, old := w.waitForAgreement("at the start"), w.leader()
		put := func(p *process, limit time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			_, err := p.store.Write(ctx, kv.Write{Key: []byte("key")})
			return err
		}

		for _, p := range members {
			p.stall(10 * time.Second)
		}
		if err := put(old, time.Minute); err != nil || w.leader() != old {
			t.Errorf("all state machines have stalled, and leadership has moved: %v", err)
		}

		old.stall(time.Hour)
		if put(old, 2*time.Second) == nil {
			t.Error("the stalled state machine has applied a command")
		}
		for _, p := range members {
			if err := put(p, time.Second); err != nil {
				t.Errorf("a write through n%d, 2 s after the leader has stalled: %v", p.id, err)
			}
		}
		if len(w.failures) > 0 {
			t.Error(w.failures)
		}
	})
}
