package kv

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// stuckCompactions is a disk on which flushes work, but compactions wait until resume is closed.
type stuckCompactions struct {
	vfs.FS
	resume chan struct{}
}

func (d stuckCompactions) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == "pebble-compaction" {
		<-d.resume
	}
	return d.FS.Create(name, category)
}

func TestSessionsAreRenewedWhileCompactionsAreBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := stuckCompactions{vfs.NewMem(), make(chan struct{})}
		p := newStepper(t, mustOpen(t, testOptions(t, disk)), NewestVersion)
		resume := sync.OnceFunc(func() { close(disk.resume) })
		defer resume()
		session := p.session("lock", 1, "")
		addSublevels := func() {
			for range dataSublevels + 2 { // more, because these writes were accepted before the backlog
				_, err := leads(t, p.State)(t.Context(), put("data", "old").encode())
				if err := errors.Join(err, p.Flush()); err != nil {
					t.Fatal(err)
				}
			}
			p.sublevels()
			synctest.Wait()
		}
		addSublevels()
		s, ctx := leaderStore(t, p.State), t.Context()
		s.proposer.(*fakeNode).leader = s.self
		acquire := func(key string) error {
			_, err := s.submitOne(ctx, ownedBy(session, cas(key, 0, "")))
			return err
		}
		if err := acquire("first"); err != nil {
			t.Errorf("taking a lock: %v", err)
		}
		_, err := s.Write(ctx, Write{Key: []byte("data"), Value: []byte("refused")})
		wantError(t, err, raft.ErrBusy)

		addSublevels()
		wantError(t, acquire("second"), raft.ErrBusy)
		if _, err := s.submitOne(ctx, del("first")); err != nil {
			t.Errorf("releasing a lock: %v", err)
		}
		if _, err := s.submitOne(ctx, command{kind: commandRenew, request: RequestID{Session: session}}); err != nil {
			t.Errorf("the renewal: %v", err)
		}
		before := s.Applied()
		if _, err := s.submitOne(ctx, advancingClock(0)); err != nil || s.Applied() == before {
			t.Errorf("the clock was not advanced: %v", err)
		}

		before = s.Applied()
		written := make(chan error)
		go func() {
			_, err := s.Write(t.Context(), Write{Key: []byte("data"), Value: []byte("new")})
			written <- err
		}()
		synctest.Wait()
		if s.Applied() != before {
			t.Error("data was written during the backlog")
		}
		resume()
		if err := <-written; err != nil {
			t.Errorf("the write after the compaction: %v", err)
		}
	})
}
