package server

import (
	"strings"
	"testing"

	"balsa/gossip"
)

// FuzzUUID checks that parseUUID accepts only valid UUIDs, whatever a forwarded request
// contains, and parses them correctly.
func FuzzUUID(f *testing.F) {
	for _, text := range []string{
		"9f0b4c9e-54d4-4f5a-8a55-0a7f6d3f0c02", "9F0B4C9E54D44F5A8A550A7F6D3F0C02", "", "9f0b", "zz",
		strings.Repeat("0", 40), strings.Repeat("-", 36),
	} {
		f.Add(text)
	}
	// Found by the fuzzer:
	f.Add(string("9F0B4D54E9C4AF5A8A55067F4D3F0C02"))
	f.Add(string("--"))
	f.Fuzz(func(t *testing.T, text string) {
		id, err := parseUUID(text)
		if err != nil {
			return
		}
		want := strings.ToLower(strings.ReplaceAll(text, "-", ""))
		if got := strings.ReplaceAll(gossip.UUID(id).String(), "-", ""); got != want {
			t.Errorf("%q is read as %s", text, gossip.UUID(id))
		}
	})
}
