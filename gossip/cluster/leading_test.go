package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

func TestWorkFollowsLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		type shift struct {
			ctx   context.Context
			r     testReplica
			term  raft.Term
			state string
		}
		all, ctx := startCluster(t, 3, func(string) { time.Sleep(50 * time.Millisecond) }), testContext(t)
		shifts, returned := make(chan shift, 100), make(chan error, len(all))
		for _, r := range all {
			go func() {
				returned <- r.WhileLeader(ctx, func(ctx context.Context, term raft.Term) {
					s := shift{ctx: ctx, r: r, term: term}
					if r.ReadLocal(ctx, func() { s.state = string(r.machine.b) }) == nil {
						shifts <- s
					}
					<-ctx.Done()
				})
			}()
		}
		next := func() (s shift) {
			t.Helper()
			select {
			case s = <-shifts:
			case <-ctx.Done():
				t.Fatal("no node works")
			}
			return s
		}
		s, want := next(), ""
		for _, loseLeadership := range []func(testReplica){
			func(r testReplica) { check(t, r.node.TransferLeadership(ctx, raft.None)) },
			func(r testReplica) { _ = r.server.Transport.Close() }, // it must notice by itself
		} {
			want += "x"
			s.r.append("x", want)
			loseLeadership(s.r)
			<-s.ctx.Done()
			before := s
			if s = next(); s.term <= before.term || s.state != want {
				t.Fatalf("term %d follows %d, with the state %q; want %q", s.term, before.term, s.state, want)
			}
		}
		for _, r := range all {
			_ = r.Close()
			if err := <-returned; !errors.Is(err, node.ErrStopped) {
				t.Errorf("after Close: %v", err)
			}
		}
	})
}

func TestWorkRunsOncePerTerm(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, calls := start(t, testConfig(t, 1), new(text)), 0
		ctx, cancel := context.WithCancel(testContext(t))
		err := r.WhileLeader(ctx, func(context.Context, raft.Term) {
			calls++
			time.AfterFunc(50*time.Millisecond, cancel)
		})
		if !errors.Is(err, context.Canceled) || calls != 1 {
			t.Errorf("%d calls, and the error %v", calls, err)
		}
	})
}

func TestStatusAndLocalReadNeedNoMajority(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all := startCluster(t, 2, nil)
		r := all[1]
		r.append("x", "x")
		r.expect("x")
		if s := r.status(); s.Leader == raft.None || s.CurrentTerm == 0 || len(s.Configuration.Voters()) != 2 {
			t.Errorf("the status is %+v", s)
		}
		check(t, all[0].Close())
		r.awaitStatus(func(s raft.Status) bool { return s.Leader == raft.None && s.LastApplied >= 3 })
		var state string
		if err := r.ReadLocal(testContext(t), func() { state = string(r.machine.b) }); err != nil || state != "x" {
			t.Errorf("the state is %q, %v", state, err)
		}
		check(t, r.Close())
		_, err := r.Status(t.Context())
		if local := r.ReadLocal(t.Context(), nil); !errors.Is(err, node.ErrStopped) || !errors.Is(local, node.ErrStopped) {
			t.Errorf("after Close: %v and %v", err, local)
		}

		cfg := testConfig(t, 7)
		cfg.Seeds = absentSeed()
		if s := start(t, cfg, new(text)).status(); s.ID != 7 || len(s.Configuration.Members) > 0 {
			t.Errorf("the status without a cluster is %+v", s)
		}
	})
}
