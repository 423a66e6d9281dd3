package gossip

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft/platform/texttest"
)

var oldKey, newKey = bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 16)

func TestKeysAreReadFromAFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gossip.key")
	const long, short = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=", "AgICAgICAgICAgICAgICAg=="
	encoded := texttest.Encodings(long + "\r\n")
	for text, want := range map[string]string{
		long:                             "",
		"\n" + long + "\r\n" + short:     "",
		"\ufeff" + long:                  "",
		encoded["UTF-16LE"]:              "",
		encoded["UTF-16BE"]:              "",
		"":                               "has 0 keys",
		strings.Repeat(short+"\n", 5):    "has 5 keys",
		long + "\nc2VjcmV0\n":            "line 2, is not a key",
		"secret!secret!secret!secret!\n": "line 1, is not a key",
	} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		keys, err := ReadKeys(file)
		if want == "" {
			if err != nil || !bytes.Equal(keys[0], oldKey) || len(keys) == 2 && !bytes.Equal(keys[1], newKey) {
				t.Errorf("%q: %v, %v", text, keys, err)
			}
		} else if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v does not contain %q", text, err, want)
		}
	}
}

// The key of a cluster is replaced in three steps, each of which restarts one node after the other.
func TestKeyIsReplacedWhileTheClusterRuns(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		const size = 3
		nodes := make([]*Gossip, size)
		start := func(i int, generation uint64, keys [][]byte) {
			c := testConfig(t, uint64(i+1))
			c.Keys, c.Generation = keys, generation
			c.Seeds = []string{"10.0.0.1:7000", "10.0.0.2:7000"}
			nodes[i] = n.start(t, c)
		}
		for i := range nodes {
			start(i, 1, [][]byte{oldKey})
		}
		awaitAlive(t, nodes, size)
		for step, keys := range [][][]byte{{oldKey, newKey}, {newKey, oldKey}, {newKey}} {
			for i := range nodes {
				nodes[i].Close()
				start(i, uint64(step+2), keys)
				awaitAlive(t, nodes, size)
				// Longer than it takes to declare a node dead that cannot be understood. Before that, a node can
				// be considered dead for two seconds, with any keys: the news of its restart may not reach all
				// others until their next push/pull exchange.
				pass(time.Minute)
				for _, g := range nodes {
					if alive := count(g, StatusAlive); alive != size || len(g.Conflicts()) > 0 {
						t.Errorf("step %d, node %d restarted: node %d sees %d nodes, conflicts %v", step+1, i+1, g.Self().ID, alive, g.Conflicts())
					}
				}
			}
		}
	})
}

func TestKeyIsReplacedWithoutRestart(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		start := func(id uint64, key []byte) *Gossip {
			c := testConfig(t, id)
			c.Keys, c.Seeds = [][]byte{key}, []string{"10.0.0.1:7000"}
			return n.start(t, c)
		}
		nodes := []*Gossip{start(1, oldKey), start(2, oldKey)}
		awaitAlive(t, nodes, 2)
		for step, keys := range [][][]byte{{oldKey, newKey}, {newKey, oldKey}, {newKey}} {
			for _, g := range nodes {
				if err := g.SetKeys(keys); err != nil {
					t.Fatal(err)
				}
				pass(time.Minute)
				if alive := count(g, StatusAlive); alive != 2 || len(g.Conflicts()) > 0 {
					t.Errorf("step %d: node %d sees %d nodes, conflicts %v", step+1, g.Self().ID, alive, g.Conflicts())
				}
			}
		}
		if nodes[0].SetKeys(nil) == nil || nodes[0].SetKeys([][]byte{{1}}) == nil {
			t.Error("invalid keys are accepted")
		}
		start(3, newKey)
		start(4, oldKey)
		pass(time.Minute)
		if members := nodes[0].Members(); len(members) != 3 || members[2].ID != 3 {
			t.Errorf("the members are %v, want those with the new key", members)
		}
	})
}

func TestNodesWithDifferentKeysReportIt(t *testing.T) {
	for _, c := range []struct {
		keys   [2][][]byte
		report [2]keyError
	}{
		{[2][][]byte{{oldKey}, nil}, [2]keyError{errNoKey, errNeedsKey}},
		{[2][][]byte{nil, {oldKey}}, [2]keyError{errNeedsKey, errNoKey}},
		{[2][][]byte{{oldKey}, {newKey}}, [2]keyError{errOtherKey, errOtherKey}},
	} {
		inBubble(t, func(t *testing.T, n *memoryNetwork) {
			var logs [2]logBuffer
			for i := range logs {
				config := testConfig(t, uint64(i+1))
				config.Keys, config.Logger = c.keys[i], logs[i].logger()
				g := n.start(t, config)
				defer func() {
					if members := g.Members(); len(members) != 1 {
						t.Errorf("node %d knows %v", i+1, members)
					}
				}()
			}
			pass(10 * time.Minute) // node 2 calls node 1 every few seconds
			for i := range logs {
				if logs[i].count("the node at pipe "+string(c.report[i])) != 1 || logs[i].count("level=ERROR") != 1 {
					t.Errorf("node %d does not log once that %v:\n%s", i+1, c.report[i], logs[i].buf.String())
				}
			}
		})
	}
}

// encrypt returns a message as memberlist encrypts it.
func encrypt(t *testing.T, key, text, context []byte) []byte {
	ring, err := newKeyring([][]byte{key})
	if err != nil {
		t.Fatal(err)
	}
	nonce := make([]byte, ring[0].NonceSize())
	return ring[0].Seal(append([]byte{encryptionVersion}, nonce...), nonce, text, context)
}

// memberlist does not authenticate the version of the encryption. With version 0, it takes the last
// byte for the length of a padding, and panics if that is longer than the message.
func TestRecordedMessageWithAnotherVersionIsDropped(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		c := testConfig(t, 1)
		c.Keys = [][]byte{oldKey}
		g := n.start(t, c)
		label := append([]byte{messageLabel, byte(len(DefaultCluster))}, DefaultCluster...)
		packet := encrypt(t, oldKey, append(make([]byte, 20), 255), []byte(DefaultCluster))
		packet[0] = 0
		attacker := n.Listen("10.0.0.9:7000")
		attacker.WriteTo(append(label, packet...), c.Bind)
		synctest.Wait()
		if len(g.Members()) != 1 {
			t.Error(g.Members())
		}
	})
}

func TestEncryptedPacketsAreChecked(t *testing.T) {
	ring, err := newKeyring([][]byte{newKey, oldKey})
	if err != nil {
		t.Fatal(err)
	}
	port := transport{keys: func() keyring { return ring }}
	ping, compressed := []byte{messagePing, 1, 2}, []byte{9, 1, 2}
	if !port.isPacketAccepted(encrypt(t, oldKey, ping, nil)) || !port.isPacketAccepted(encrypt(t, newKey, ping, nil)) {
		t.Error("a ping is rejected")
	}
	for what, packet := range map[string][]byte{
		"empty": nil, "not encrypted": ping, "only a version": {encryptionVersion},
		"encrypted with another key": encrypt(t, bytes.Repeat([]byte{3}, 16), ping, nil),
		"of another cluster":         encrypt(t, oldKey, ping, []byte("other")),
		"compressed":                 encrypt(t, oldKey, compressed, nil),
		"encrypted nothing":          encrypt(t, oldKey, nil, nil),
	} {
		if port.isPacketAccepted(packet) {
			t.Errorf("a packet is accepted that is %s", what)
		}
	}
}

// A message can be authenticated only after all of it was received.
func TestMemoryForEncryptedMessagesIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		port := &transport{cluster: DefaultCluster, keys: func() keyring { return make(keyring, 1) }}
		// receive reads from a connection whose other side announces a message, but sends only
		// its first byte.
		receive := func(size uint32) (*stream, error) {
			near, far := net.Pipe()
			go far.Write(append(binary.BigEndian.AppendUint32([]byte{messageEncrypted}, size), encryptionVersion))
			near.SetDeadline(time.Now().Add(time.Second))
			s := port.newStream(near, "peer")
			_, err := s.Read(make([]byte, 1))
			return s, err
		}
		var open []*stream
		for range maxAllEncrypted / maxEncrypted {
			s, err := receive(maxEncrypted)
			if !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("it does not wait for the message: %v", err)
			}
			open = append(open, s)
		}
		s, err := receive(maxEncrypted)
		if err != errTooMuch {
			t.Errorf("one more: %v", err)
		}
		for _, s := range append(open, s) {
			s.Close()
		}
		if _, err := receive(maxEncrypted); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after the others are closed: %v", err)
		}
		if _, err := receive(maxEncrypted + 1); err != errNotBalsa {
			t.Errorf("a message that is too long: %v", err)
		}
	})
}
