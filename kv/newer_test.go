package kv

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The remedy for damage is to delete the store, so a newer one must never be taken for damaged.
func TestNewerStoreIsNotCalledDamaged(t *testing.T) {
	for name, change := range map[string]func(s *State, fs vfs.FS) error{
		"layout": func(s *State, _ vfs.FS) error {
			record := encodeIdentity(s.identity)
			record[checksumSize]++
			appendChecksum(identityKey, record)
			return errors.Join(s.db.Set(identityKey, record, pebble.NoSync), s.db.Set(appliedKey, []byte("new"), pebble.NoSync))
		},
		"state version": func(s *State, _ vfs.FS) error {
			return errors.Join(s.db.Set(versionKey, encodeVersion(NewestVersion+1), pebble.NoSync), s.db.Set(appliedKey, []byte("new"), pebble.NoSync))
		},
		"format of Pebble": func(_ *State, fs vfs.FS) error {
			f, err := fs.Create(fs.PathJoin("state", "marker.format-version.000099.099"), vfs.WriteCategoryUnspecified)
			if err != nil {
				return err
			}
			return f.Close()
		},
	} {
		fs := vfs.NewMem()
		opts := testOptions(t, fs)
		s := mustOpen(t, opts)
		mustApply(t, s, logOf(put("a", "1")))
		if err := errors.Join(change(s, fs), s.Close()); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if _, err := OpenState("state", opts); err == nil || errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), "install a newer one") {
				t.Errorf("newer %s, log compacted up to %d: %v", name, opts.LogStart, err)
			}
			opts.LogStart++
		}
	}
}
