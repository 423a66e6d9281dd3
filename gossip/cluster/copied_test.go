package cluster

import (
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"balsa/gossip"
)

func TestLogIsSummarizedWhileLoopIsBlocked(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var block atomic.Bool
		blocked := make(chan struct{})
		logger := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Value.String() == "raft: members" && block.Swap(false) {
				close(blocked)
				select {
				case <-t.Context().Done():
				case <-time.After(time.Minute):
				}
			}
			return a
		}}))
		r := startCluster(t, 1, nil, func(cfg *Config) { cfg.Logger = logger })[0]
		before := r.server.summarizeLog()
		if !before.Current || before.Index == 0 {
			t.Fatalf("the leader's summary is %+v", before)
		}

		block.Store(true)
		joining := testConfig(t, 2)
		joining.Gossip.Cluster, joining.Seeds = r.server.cfg.Gossip.Cluster, []string{r.server.Gossip.Self().GossipAddr}
		start(t, joining, &text{})
		<-blocked
		if got, want := r.server.summarizeLog(), (gossip.LogSummary{Term: before.Term, Index: before.Index}); got != want {
			t.Errorf("%+v, want the stored log %+v", got, want)
		}
	})
}
