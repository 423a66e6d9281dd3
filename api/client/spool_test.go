package client

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"testing"
	"time"
)

func TestSpoolReturnsItemsFromAnyOffset(t *testing.T) {
	for _, memory := range []int{0, 100, 1000, spoolMemory} {
		s := spool{memory: memory}
		defer s.close()
		var items []Item
		var offsets []int64
		for i := range 50 {
			item := Item{Key: []byte{byte(i)}, Revision: uint64(i), Session: uint64(2 * i), TTL: time.Duration(3 * i)}
			if i > 0 { // first nil, then empty
				item.Value = bytes.Repeat([]byte("v"), i-1)
			}
			items = append(items, item)
			offsets = append(offsets, s.size())
			if s.add(item); i == 30 && s.file != nil { // as if the disk were full
				readOnly, err := os.Open(fmt.Sprint("/proc/self/fd/", s.file.Fd()))
				if err == nil {
					s.close()
					s.file = readOnly
				}
			}
		}
		for i, offset := range offsets {
			from := s.from(offset)
			for _, want := range items[i:] {
				if got, err := readItem(from); err != nil || !reflect.DeepEqual(got, want) {
					t.Fatalf("memory %d, from item %d: got %+v, %v; want %+v", memory, i, got, err, want)
				}
			}
		}
	}
}
