package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/hashicorp/memberlist"

	"balsa/raft/platform"
)

// maxKeys limits the work for a message that no key decrypts. Two are enough to replace a key.
const maxKeys = 4

// ReadKeys reads the keys for [Config.Keys] from a file. Each line has one key: 16, 24 or 32
// random bytes in base64. Empty lines are ignored.
func ReadKeys(path string) ([][]byte, error) {
	text, err := platform.ReadText(path)
	if err != nil {
		return nil, fmt.Errorf("gossip: cannot read the keys: %w: all nodes need a copy of the same file", err)
	}
	var keys [][]byte
	for i, line := range bytes.Split(text, []byte("\n")) {
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		key, err := base64.StdEncoding.AppendDecode(nil, line)
		if err == nil {
			_, err = aes.NewCipher(key)
		}
		if err != nil { // without err, which may contain a part of the key
			return nil, fmt.Errorf("gossip: %s, line %d, is not a key: write 16, 24 or 32 random bytes in base64, as "+
				"\"openssl rand -base64 32\" does", path, i+1)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 || len(keys) > maxKeys {
		return nil, fmt.Errorf("gossip: %s has %d keys: write 1 to %d, each in a line of its own", path, len(keys), maxKeys)
	}
	return keys, nil
}

// SetKeys replaces [Config.Keys]. Encryption cannot be switched on or off in this way.
func (g *Gossip) SetKeys(keys [][]byte) error {
	if len(keys) == 0 || g.listKeys == nil {
		return errors.New("gossip: a node must restart to switch encryption on or off")
	}
	g.settingKeys.Lock()
	defer g.settingKeys.Unlock()
	ring, err := newKeyring(keys)
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	// memberlist keeps the old keys, because RemoveKey changes a slice that its goroutines read. It
	// receives only what the transport has decrypted with the new ones.
	for _, key := range keys {
		if err := g.listKeys.AddKey(key); err != nil {
			return fmt.Errorf("gossip: %w", err)
		}
	}
	g.keys.Store(&ring)
	return g.listKeys.UseKey(keys[0])
}

// initKeys prepares the keys of the configuration.
func (g *Gossip) initKeys() error {
	ring, err := newKeyring(g.config.Keys)
	g.keys.Store(&ring)
	if err == nil && len(ring) > 0 {
		g.listKeys, err = memberlist.NewKeyring(g.config.Keys, g.config.Keys[0])
	}
	return err
}

// keyring decrypts messages of memberlist with any of its keys.
type keyring []cipher.AEAD

func newKeyring(keys [][]byte) (keyring, error) {
	if len(keys) > maxKeys {
		return nil, fmt.Errorf("there are %d gossip keys: use at most %d", len(keys), maxKeys)
	}
	var k keyring
	for _, key := range keys {
		block, err := aes.NewCipher(key)
		if err != nil {
			return nil, fmt.Errorf("a gossip key has %d bytes: use 16, 24 or 32", len(key))
		}
		aead, err := cipher.NewGCM(block)
		if err != nil {
			return nil, err
		}
		k = append(k, aead)
	}
	return k, nil
}

// encryptionVersion is the first byte of what memberlist has encrypted.
//
// It also accepts version 0, in which the last byte is the length of a padding. But it does not
// authenticate the version: an attacker who changes it in a recorded message makes memberlist
// remove a padding that does not exist. If that is longer than the message, memberlist panics.
const encryptionVersion = 1

// open decrypts what memberlist has encrypted: the version, a nonce, and the ciphertext. context
// is authenticated with it.
func (k keyring) open(encrypted, context []byte) ([]byte, error) {
	if len(encrypted) == 0 || encrypted[0] != encryptionVersion {
		return nil, errNotBalsa
	}
	for _, key := range k {
		if len(encrypted) < 1+key.NonceSize() {
			return nil, errNotBalsa
		}
		nonce, ciphertext := encrypted[1:1+key.NonceSize()], encrypted[1+key.NonceSize():]
		if text, err := key.Open(nil, nonce, ciphertext, context); err == nil {
			return text, nil
		}
	}
	return nil, errOtherKey
}

// keyError means that two nodes cannot read each other's gossip. The text continues a sentence
// that begins with the other node.
type keyError string

func (e keyError) Error() string { return "the other node " + string(e) }

const (
	errNoKey    keyError = "has no gossip key, but this node has one: give that node the certificates and the key of the cluster"
	errNeedsKey keyError = "has a gossip key, but this node has none: give this node the certificates and the key of the cluster"
	errOtherKey keyError = "has another gossip key than this node: copy the same gossip.key to both"
)
