package simulation

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file explains how two states differ. It knows the layouts in kv/chunk.go and kv/record.go. If a fork changes
// them, the explanation suffers, but the comparison does not.

const (
	maxDifferences  = 5
	whyStatesDiffer = "Check snapshots and recovery, and that no command's effect depends on the node or on how " +
		"entries are batched."
)

// differences describes the first records that differ. The clients' keys come before the store's own records.
func (c contents) differences(other contents) string {
	ours := c.records()
	theirs := other.records()
	all := maps.Clone(ours)
	maps.Copy(all, theirs)
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool { return ours[key] == theirs[key] })
	var text strings.Builder
	for _, key := range keys[:min(len(keys), maxDifferences)] {
		a := describeRecord(key, ours[key], theirs[key])
		b := describeRecord(key, theirs[key], ours[key])
		if a == b { // they differ in a field that the description omits
			a = inHex(ours[key])
			b = inHex(theirs[key])
		}
		fmt.Fprintf(&text, "  %s: %s has %s; %s has %s\n", recordName(key), c.owner, a, other.owner, b)
	}
	if len(keys) > maxDifferences {
		fmt.Fprintf(&text, "  and %d more\n", len(keys)-maxDifferences)
	}
	return text.String() + whyStatesDiffer
}

const checksumSize = 4

// records returns the records by their Pebble keys. Each begins with a checksum, so none is empty.
func (c contents) records() map[string]string {
	const header = 2 + 4
	records := map[string]string{}
	for _, chunk := range c.chunks {
		for rest := from(chunk, checksumSize); len(rest) >= header; {
			keyEnd := header + int(number(rest, 0, 2))
			end := keyEnd + int(number(rest, 2, 4))
			if end > len(rest) {
				break
			}
			records[rest[header:keyEnd]] = rest[keyEnd:end]
			rest = rest[end:]
		}
	}
	return records
}

func recordName(key string) string {
	switch {
	case strings.HasPrefix(key, "k"):
		return fmt.Sprintf("key %q", key[1:])
	case isSession(key):
		return fmt.Sprint("session ", binary.BigEndian.Uint64([]byte(key[1:])))
	}
	return fmt.Sprintf("record %q", key)
}

func isSession(key string) bool { return len(key) == 1+8 && key[0] == 's' }

// describeRecord describes one of two records that differ.
func describeRecord(key, record, other string) string {
	switch payload := from(record, checksumSize); {
	case record == "":
		return "nothing"
	case strings.HasPrefix(key, "k"):
		value, revision, session := parseValue(record)
		otherValue, _, _ := parseValue(other)
		text := fmt.Sprintf("%s at revision %d", excerpt(value, otherValue), revision)
		if session != 0 {
			text += fmt.Sprint(" in session ", session)
		}
		return text
	case isSession(key):
		return fmt.Sprintf("request %d with outcome code %d and revision %d, last used in entry %d",
			number(payload, 0, 8), number(payload, 28, 1), number(payload, 30, 8), number(payload, 12, 8))
	}
	return inHex(record)
}

func parseValue(record string) (value string, revision, session uint64) {
	const ownedBit = 1 << 63
	payload := from(record, checksumSize)
	if revision = number(payload, 0, 8); revision&ownedBit == 0 {
		return from(payload, 8), revision, 0
	}
	return from(payload, 16), revision &^ ownedBit, number(payload, 8, 8)
}

// excerpt quotes a value. If it is long, that is only the part in which it begins to differ from the other one.
func excerpt(value, other string) string {
	const length = 40
	if len(value) <= length {
		return fmt.Sprintf("%q", value)
	}
	common := 0
	for common < min(len(value), len(other)) && value[common] == other[common] {
		common++
	}
	begin := max(0, common-length/2)
	return fmt.Sprintf("%.*q (from byte %d of %d)", length, value[begin:], begin, len(value))
}

func inHex(record string) string {
	return fmt.Sprintf("the bytes [% .80x]", from(record, checksumSize))
}

// from is like s[offset:], but accepts a string that is too short.
func from(s string, offset int) string { return s[min(offset, len(s)):] }

// number returns the little-endian number of the given size at an offset.
func number(s string, offset, size int) uint64 {
	var b [8]byte
	copy(b[:size], from(s, offset))
	return binary.LittleEndian.Uint64(b[:])
}
