package gossip

import (
	"bytes"
	"strings"
	"testing"
)

func fullMeta() meta {
	return meta{
		id: 7, instance: UUID{1, 2}, cluster: UUID{3, 4}, generation: 6,
		rpcAddr: "node-7.example:21007", apiAddr: "[2001:db8::7]:3007",
	}
}

func TestMetaRoundTrips(t *testing.T) {
	withoutAPI := fullMeta()
	withoutAPI.apiAddr, withoutAPI.cluster = "", UUID{}
	for _, m := range []meta{fullMeta(), withoutAPI} {
		got, err := decodeMeta(m.encode())
		if err != nil || got != m {
			t.Errorf("%+v came back as %+v, %v", m, got, err)
		}
	}
}

func TestLongestMetaFitsIntoMemberlist(t *testing.T) {
	m := fullMeta()
	m.rpcAddr = strings.Repeat("a", MaxAddress-5) + ":1234"
	m.apiAddr = m.rpcAddr
	if err := m.validate(); err != nil {
		t.Fatal(err)
	}
	if n := len(m.encode()); n >= 512 {
		t.Errorf("the longest meta has %d bytes; memberlist panics above 512", n)
	}
	m.apiAddr += "5"
	if err := m.validate(); err == nil {
		t.Error("an address over the limit is accepted")
	}
}

func TestInvalidMetaIsRejected(t *testing.T) {
	good := fullMeta().encode()
	change := func(alter func(m *meta)) []byte {
		m := fullMeta()
		alter(&m)
		return m.encode()
	}
	for what, b := range map[string][]byte{
		"nothing":                 nil,
		"cut short":               good[:len(good)-1],
		"one byte too many":       append(bytes.Clone(good), 0),
		"another version":         append([]byte{formatVersion + 1}, good[1:]...),
		"no id":                   change(func(m *meta) { m.id = 0 }),
		"no instance":             change(func(m *meta) { m.instance = UUID{} }),
		"a huge generation":       change(func(m *meta) { m.generation = maxGeneration + 1 }),
		"no RPC address":          change(func(m *meta) { m.rpcAddr = "" }),
		"no port":                 change(func(m *meta) { m.rpcAddr = "host" }),
		"port 0":                  change(func(m *meta) { m.rpcAddr = "host:0" }),
		"port 65536":              change(func(m *meta) { m.rpcAddr = "host:65536" }),
		"no host":                 change(func(m *meta) { m.rpcAddr = ":80" }),
		"an unspecified address":  change(func(m *meta) { m.rpcAddr = "0.0.0.0:80" }),
		"the same in IPv6":        change(func(m *meta) { m.apiAddr = "[::]:80" }),
		"a multicast address":     change(func(m *meta) { m.apiAddr = "224.0.0.1:80" }),
		"control characters":      change(func(m *meta) { m.apiAddr = "a\x1b[2Jb:80" }),
		"a length beyond the end": append(bytes.Clone(good[:50]), 255),
	} {
		if m, err := decodeMeta(b); err == nil {
			t.Errorf("%s: accepted as %+v", what, m)
		}
	}
}

func FuzzMeta(f *testing.F) {
	f.Add(fullMeta().encode())
	f.Add([]byte{})
	f.Add([]byte{formatVersion})
	// Found by the fuzzer:
	f.Add([]byte("\x02\a\x00\x00\x00\x00\xff\xe0\x00\x01\x02\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00 \x00\x00\x03\x00\x00\x00\x00\xe2\xff\x00\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\x00\x00\x00\x00\x00\x05\x00\xec\xff\xff\x00\x00\x00\x03\x14node-7.e\x00\x00\x00@01e270\x00:\x12[2001:db8::7]:3007"))
	f.Add([]byte("0"))
	f.Add([]byte("\x02\a@\x00\x00\x00\x00\x00\x00\x01\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x03\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x00\x00\x00\x03\x14node-7.example:21007\x12[2001:db8:?7]:3007"))
	f.Add([]byte("\x02\a\x00\x00\x00\x00\x00\x00\x00\x01\x02\x00:3exa\x00\x00\x00\x00\x00\x00\x00\x05\x03\x04\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\x00\x00\x00\x00\x00\x05\x00\x00\x00\x00\x7f\xff\x00\x03\x14nod7]\x00\x00\x00\x00\x00mple:2100@\x12[2001:db8::e-7.007"))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMeta(b)
		if err != nil {
			return
		}
		if !bytes.Equal(m.encode(), b) {
			t.Fatalf("%x decodes to %+v, which encodes differently", b, m)
		}
		if err := m.validate(); err != nil {
			t.Fatalf("decoded %+v is invalid: %v", m, err)
		}
	})
}
