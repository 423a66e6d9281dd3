package kv

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// Rules: expiry.kept.
func TestPlainWriteLeavesKeyWithItsSession(t *testing.T) {
	const session, other = 3, 4
	for name, c := range map[string]struct {
		write command
		owner uint64
	}{
		"put":             {put("k", "2"), session},
		"request":         {in(other, 1, put("k", "2")), session},
		"compare and set": {cas("k", 5, "2"), session},
		"transaction":     {transact(transaction{then: []command{put("k", "2")}}), session},
		"other session":   {ownedBy(other, put("k", "2")), other},
		"lifetime":        {expiringAfter(9000, put("k", "2")), 6},
	} {
		l := logBuilder{term: 1}
		l.configuration(1)
		for _, c := range []command{
			raiseTo(NewestVersion, 1), opensFor(9000), opensFor(9000), ownedBy(session, put("k", "1")),
			c.write, put("plain", ""), closing(session),
		} {
			l.command(c)
		}
		for _, size := range []int{1, 7} {
			t.Run(fmt.Sprintf("%s in batches of %d", name, size), func(t *testing.T) {
				s := openMem(t)
				for batch := range slices.Chunk(l.entries[:7], size) {
					mustApply(t, s, batch)
					s.forgetSessions() // as after a restart
				}
				wantItem(t, s, "k", "2", 6)
				wantSession(t, s, "k", c.owner)
				wantSession(t, s, "plain", 0)
				wantOwners(t, s)
				mustApply(t, s, l.entries[7:])
				if _, found, err := s.Get([]byte("k")); err != nil || found != (c.owner != session) {
					t.Errorf("after the end of its first session, the key exists: %v, error %v", found, err)
				}
			})
		}
	}
}

func wantSession(t *testing.T, s *State, key string, want uint64) {
	t.Helper()
	if item, found, err := s.Get([]byte(key)); err != nil || !found || item.Session != want {
		t.Errorf("%s belongs to session %d (found: %v, error: %v), want %d", key, item.Session, found, err, want)
	}
}

func TestPlainWriteMakesKeyPermanent(t *testing.T) {
	t.Run("with a lifetime of its own", func(t *testing.T) {
		p := newStepper(t, openMem(t), NewestVersion)
		p.do(expiringAfter(9000, put("k", "")))
		p.do(put("k", ""))
		wantSession(t, p.State, "k", 0)
		wantSessionCount(t, p.State, 0)
	})
	t.Run("after a deletion", func(t *testing.T) {
		p := newStepper(t, openMem(t), NewestVersion)
		p.session("k", 1, "")
		p.do(del("k/0000000"))
		p.do(put("k/0000000", ""))
		wantSession(t, p.State, "k/0000000", 0)
	})
	t.Run("if its session has ended", func(t *testing.T) {
		p := newStepper(t, openMem(t), NewestVersion)
		p.do(closing(p.session("k", 2*maxEnded, "")))
		p.wantCount("k/0001999", 1)
		p.do(put("k/0001999", ""))
		p.finish()
		wantSession(t, p.State, "k/0001999", 0)
	})
}

// The hash is that of release 38c68dff for the same log.
func TestOldEntriesTakeKeyFromItsSession(t *testing.T) {
	_, got := serially(t, raisedAt(randomLog(1, 2000), 0, versionFairDeletion))
	if want := "699e2dd2434a7b92b210cc1f01fa2a7b0f65e4888a941740d2bdbaaea76cb2fb"; got != want {
		t.Errorf("the state has the hash %s, want %s", got, want)
	}
}

// A filter that contains every key makes each put read its key. That must not change any effect.
func TestFilterOfOwnedKeysChangesNoEffect(t *testing.T) {
	for seed := range uint64(5) {
		entries := raisedAt(randomLog(seed, 600), 100*int(seed), NewestVersion)
		filtered, full := openMem(t), openMem(t)
		for i := range entries {
			wantOutcomes(t, mustApply(t, filtered, entries[i:i+1]), mustApply(t, full, entries[i:i+1])...)
			if i == 0 {
				full.sessions.owned.counts = slices.Repeat([]uint8{255}, ownedFilterSize)
			}
			if i%20 == 0 && contentHash(t, filtered) != contentHash(t, full) {
				t.Fatalf("seed %d: the states differ after entry %d", seed, i+1)
			}
		}
	}
}

func TestFilterForgetsKeysThatLeaveTheirSession(t *testing.T) {
	p := newStepper(t, openMem(t), NewestVersion)
	id := p.session("k", 100, "")
	p.do(put("k/0000001", ""))
	p.do(del("k/0000002"))
	p.do(expiringAfter(2000, put("k/0000003", "")))
	p.do(closing(id))
	p.expireAll()
	if i := slices.IndexFunc(p.sessions.owned.counts, func(n uint8) bool { return n != 0 }); i >= 0 {
		t.Errorf("count %d is not zero, so some puts read their keys for ever", i)
	}
}

func TestFilterMissesNoKeyAfterOverflow(t *testing.T) {
	var f ownedFilter
	key := []byte("k")
	for range 256 {
		f.add(key)
	}
	for range 255 {
		f.remove(key)
	}
	if !f.mayContain(key) {
		t.Error("the key is missing")
	}
}

// BenchmarkPutBesideSession overwrites permanent keys, as an import does, while a session owns other keys.
func BenchmarkPutBesideSession(b *testing.B) {
	for _, owned := range []int{0, 1, 200_000} {
		b.Run(fmt.Sprint(owned), func(b *testing.B) {
			opts := testOptions(b, vfs.NewMem())
			opts.CacheBytes = 0
			opts.MemTableBytes = 0
			p := newStepper(b, mustOpen(b, opts), NewestVersion)
			p.session("owned", owned, "")
			puts, value := make([]command, MaxTxnSteps), strings.Repeat("v", 100)
			for n := 0; b.Loop(); n += len(puts) {
				for i := range puts {
					puts[i] = put(fmt.Sprintf("key/%07d", (n+i)%500_000), value)
				}
				p.do(transact(transaction{then: puts}))
				p.log.entries[len(p.log.entries)-1] = raft.Entry{}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(puts)), "ns/key")
		})
	}
}
