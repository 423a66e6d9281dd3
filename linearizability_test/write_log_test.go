package linearizability_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/api/torture"
)

// writeLog writes keys that no other client uses, and remembers the acknowledged ones. At the
// end of a run, every node must have all of them.
type writeLog struct {
	client *client.Client
	stop   context.CancelFunc
	writer sync.WaitGroup

	acknowledged map[string]uint64 // key -> revision; used only by the writer until it has stopped
}

func (c *cluster) startWriteLog(pause time.Duration) *writeLog {
	c.t.Helper()
	all := c.newClient()
	l := &writeLog{client: all, acknowledged: map[string]uint64{}}
	ctx, stop := context.WithCancel(c.t.Context())
	l.stop = stop
	l.writer.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			key := fmt.Sprintf("write-log/%d", n)
			attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
			revision, err := all.Put(attempt, []byte(key), []byte(key))
			cancel()
			if err == nil {
				l.acknowledged[key] = revision
			}
			load.Pause(ctx, pause)
		}
	})
	return l
}

func (l *writeLog) close() {
	l.stop()
	l.writer.Wait()
	l.client.Close()
}

// check returns an error if a running node lacks an acknowledged write or has a wrong value.
// Call it after close, when all nodes are ready.
func (l *writeLog) check(ctx context.Context, c *cluster) error {
	for _, p := range c.nodes {
		if !p.started {
			continue
		}
		// A node answers a list from its own state, once it has caught up.
		items := map[string]client.Item{}
		for item, err := range p.client.All(ctx, []byte("write-log/"), client.ListOptions{Limit: 200}) {
			if err != nil {
				return fmt.Errorf("n%d does not list the acknowledged writes: %w", p.ID, err)
			}
			items[string(item.Key)] = item
		}
		for key, revision := range l.acknowledged {
			if item := items[key]; item.Revision != revision || string(item.Value) != key {
				return fmt.Errorf("%w: %s was acknowledged at revision %d; n%d has %q at revision %d",
					torture.ErrViolated, key, revision, p.ID, item.Value, item.Revision)
			}
		}
	}
	return nil
}
