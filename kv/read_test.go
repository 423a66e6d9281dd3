package kv

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestReadsOfLargeValuesWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := testOptions(t, vfs.NewMem())
		opts.MaxReads = 1
		s := mustOpen(t, opts)
		defer s.Close()
		large := strings.Repeat("v", smallValue+1)
		mustApply(t, s, logOf(put("small", "1"), put("large", large)))

		s.reads <- struct{}{} // as if a read had begun
		wantItem(t, s, "small", "1", 1)
		var done atomic.Bool
		go func() {
			wantItem(t, s, "large", large, 2)
			done.Store(true)
		}()
		if synctest.Wait(); done.Load() {
			t.Error("the read has not waited")
		}
		<-s.reads
		if synctest.Wait(); !done.Load() {
			t.Error("the read still waits")
		}
	})
}

func TestApplyWaitsUntilLargeBatchIsFlushed(t *testing.T) {
	opts := testOptions(t, vfs.NewMem())
	opts.MemTableBytes = 256 << 10
	s := mustOpen(t, opts)
	defer s.Close()
	mustApply(t, s, logOf(put("large", strings.Repeat("v", 1<<20))))
	if flushed, err := s.FlushedIndex(); flushed != 1 || err != nil {
		t.Errorf("entries up to %d are flushed, want 1; %v", flushed, err)
	}
}
