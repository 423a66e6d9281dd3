package bootstrap

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"balsa/gossip"
)

// slowSeeds is a view whose seeds answer after six seconds, as with a slow lookup. It sees a cluster at
// the given time.
type slowSeeds struct {
	*fakeView
	clusterAt time.Time
}

func (slowSeeds) CallSeeds(ctx context.Context) []string {
	_ = sleep(ctx, 6*time.Second)
	return nil
}

func (v slowSeeds) SeenCluster() gossip.UUID {
	if time.Now().Before(v.clusterAt) {
		return gossip.UUID{}
	}
	return gossip.UUID{0xc1}
}

// Node 1 asks its seeds for six seconds, and then waits two more for node 2 to agree.
func TestClusterThatAppearsStopsThePlan(t *testing.T) {
	for clusterAfter, want := range map[time.Duration]answerCode{
		2 * time.Second: answerNo, 7500 * time.Millisecond: answerNo, time.Hour: answerBootstrapped,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			first, second := w.add(1, 2), w.add(2, 2)
			for _, s := range w.all() {
				m := w.truth(s)
				m.Status = gossip.StatusAlive
				first.view.set(m)
			}
			c, err := Start(Config{
				ID: 1, InstanceID: first.instance, Expect: 2, Logger: slog.New(slog.DiscardHandler),
				View: slowSeeds{first.view, time.Now().Add(clusterAfter)},
				Ask: func(ctx context.Context, _ string, plan gossip.UUID) ([]byte, error) {
					return answer{id: 2, instance: second.instance, code: answerYes, cluster: plan}.encode(), sleep(ctx, 2*time.Second)
				},
				Bootstrap: func(context.Context, Plan) error { return nil },
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			plan := c.assess().plan.ClusterID()
			if a, _ := decodeAnswer(c.Answer(plan)); a.code != answerNo {
				t.Errorf("before the seeds have answered, the answer is %+v", a)
			}
			pass(time.Minute)
			if a, _ := decodeAnswer(c.Answer(plan)); a.code != want || a.code == answerNo && a.reason != c.State() {
				t.Errorf("with a cluster after %v, the answer is %+v, and the state %q", clusterAfter, a, c.State())
			}
		})
	}
}
