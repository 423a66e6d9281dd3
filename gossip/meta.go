package gossip

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"uuid"
)

// UUID identifies a cluster or a data directory. The zero UUID means none. It is not an alias of
// [uuid.UUID], whose JSON is a string: nodes send this one to each other as an array of numbers.
type UUID [16]byte

func (u UUID) String() string {
	return uuid.UUID(u).String()
}

// LogValue makes JSON logs contain the text of [UUID.String] instead of an array of
// numbers.
func (u UUID) LogValue() slog.Value { return slog.StringValue(u.String()) }

// MaxAddress is the maximum length of an announced address, in bytes. Two addresses and
// the rest of meta fit into the 512 bytes that memberlist carries for each node.
const MaxAddress = 200

// maxName is the maximum length of a node's name in gossip, in bytes.
const maxName = 64

// meta is the data that a node announces about itself.
type meta struct {
	id       uint64
	instance UUID
	// cluster is zero until the node has bootstrapped or joined a cluster.
	cluster UUID
	// restored is Config.Restored.
	restored bool
	// generation counts the starts from this data directory; see Config.Generation and
	// seniority.go. It orders the runs of a node, but is not unique: a wiped directory starts
	// again at the beginning, and a copied one continues with the same numbers.
	generation uint64
	rpcAddr    string
	// apiAddr is empty if the node serves no clients.
	apiAddr string
}

// formatVersion is the first byte of everything that this package sends. A node with
// another version is rejected, and [Gossip.Conflicts] reports it.
const formatVersion = 3

// metaFixed is the length of an encoded meta without the two addresses.
const metaFixed = 1 + 8 + 16 + 16 + 8 + 1 + 1 + 1

// encode returns the binary form that memberlist carries:
//
//	0   version     1
//	1   id          8, little-endian
//	9   instance    16
//	25  cluster     16
//	41  generation  8, little-endian
//	49  restored    1, with the value 0 or 1
//	50  rpc         1 for the length, then the text
//	..  api         1 for the length, then the text
func (m meta) encode() []byte {
	b := make([]byte, 0, metaFixed+len(m.rpcAddr)+len(m.apiAddr))
	b = append(b, formatVersion)
	b = binary.LittleEndian.AppendUint64(b, m.id)
	b = append(b, m.instance[:]...)
	b = append(b, m.cluster[:]...)
	b = binary.LittleEndian.AppendUint64(b, m.generation)
	b, _ = binary.Append(b, binary.LittleEndian, m.restored) // it fails only for types without a fixed size
	b = append(b, byte(len(m.rpcAddr)))
	b = append(b, m.rpcAddr...)
	b = append(b, byte(len(m.apiAddr)))
	return append(b, m.apiAddr...)
}

// decodeMeta is the inverse of encode. Any process that can reach the gossip port can
// send these bytes, so everything is checked: the result can safely be displayed,
// logged and dialled.
func decodeMeta(b []byte) (meta, error) {
	r := reader{rest: b}
	r.version()
	var m meta
	m.id = r.uint64()
	copy(m.instance[:], r.take(len(m.instance)))
	copy(m.cluster[:], r.take(len(m.cluster)))
	m.generation = r.uint64()
	m.restored = r.byte() == 1
	m.rpcAddr = r.text()
	m.apiAddr = r.text()
	err := r.end()
	if err == nil {
		err = m.validate()
	}
	if err != nil {
		return meta{}, fmt.Errorf("invalid gossip data: %w", err)
	}
	return m, nil
}

// validate checks both the data that this node announces and the data that it receives.
func (m meta) validate() error {
	if m.id == 0 {
		return errors.New("the ID is 0; use 1 or higher")
	}
	if m.instance == (UUID{}) {
		return errors.New("the instance ID is missing")
	}
	if m.generation > maxGeneration {
		return fmt.Errorf("the generation is %d, want at most %d", m.generation, uint64(maxGeneration))
	}
	if err := checkDialable(m.rpcAddr); err != nil {
		return &FieldError{"RPCAddr", fmt.Errorf("the RPC address: %w", err)}
	}
	if m.apiAddr == "" {
		return nil
	}
	if err := checkDialable(m.apiAddr); err != nil {
		return &FieldError{"APIAddr", fmt.Errorf("the API address: %w", err)}
	}
	return nil
}

// checkDialable returns an error if other nodes cannot dial an address. It does not
// resolve host names; that happens when the address is dialled.
func checkDialable(addr string) error {
	if len(addr) > MaxAddress {
		return fmt.Errorf("it has %d bytes: use at most %d", len(addr), MaxAddress)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%q is not an address of the form host:port", addr)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q has no valid port: use 1 to 65535", addr)
	}
	if host == "" || !plain(host) {
		return fmt.Errorf("%q has no valid host: use an IP address or a host name", addr)
	}
	if ip, err := netip.ParseAddr(host); err == nil && (ip.IsUnspecified() || ip.IsMulticast()) {
		return fmt.Errorf("other nodes cannot dial %q: use the address at which they reach this node", addr)
	}
	return nil
}

// plain reports whether s contains only characters that occur in IP addresses and host
// names. Others, such as control characters, could garble a log or a terminal.
func plain(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool {
		letter := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		digit := '0' <= c && c <= '9'
		return !letter && !digit && !strings.ContainsRune(".:-_", c)
	})
}

// checkName returns an error if a node name is not valid in gossip.
func checkName(name string) error {
	if name == "" || len(name) > maxName {
		return fmt.Errorf("the node name must have 1 to %d bytes, not %d", maxName, len(name))
	}
	if !plain(name) {
		return fmt.Errorf("the node name %q contains other characters than letters, digits and .:-_", name)
	}
	return nil
}

// newRun returns a name for a run of a node, different from all others.
func newRun(node string) string { return node + separator + rand.Text()[:runDigits] }

// runDigits is enough for 80 random bits.
const runDigits = 16

// checkRun returns an error if newRun cannot have returned the name.
func checkRun(run string) error {
	name, digits, _ := strings.Cut(run, separator)
	if len(digits) != runDigits || !plain(digits) {
		return errors.New("it does not have the name of a balsa node")
	}
	return checkName(name)
}

// reader reads values from the front of a slice. After the first error it returns zero
// values, so that the caller can check the error once, at the end.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) version() {
	if v := r.byte(); r.err == nil && v != formatVersion {
		r.err = fmt.Errorf("it has format version %d, this node uses version %d; run the same version of balsa on all nodes", v, formatVersion)
	}
}

func (r *reader) take(n int) []byte {
	if r.err == nil && len(r.rest) < n {
		r.err = fmt.Errorf("%d more bytes expected, %d left", n, len(r.rest))
	}
	if r.err != nil {
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// text returns a string that is preceded by its length in one byte.
func (r *reader) text() string { return string(r.take(int(r.byte()))) }

// end returns the first error, or a new one if any bytes are left.
func (r *reader) end() error {
	if r.err == nil && len(r.rest) > 0 {
		r.err = fmt.Errorf("%d unexpected bytes at the end", len(r.rest))
	}
	return r.err
}
