package access

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"balsa/api/wire"
)

// Prefix is a part of the store that a limited client may use.
type Prefix struct {
	// Bytes is what the keys begin with.
	Bytes string
	// ReadOnly excludes writes, even if the client has the right [Write].
	ReadOnly bool
}

// readOnlyMark precedes a prefix with ReadOnly in the file.
const readOnlyMark = "read:"

// String returns the prefix as the file contains it.
func (p Prefix) String() string {
	if p.ReadOnly {
		return readOnlyMark + strconv.Quote(p.Bytes)
	}
	return strconv.Quote(p.Bytes)
}

// reserved begins the keys that balsa's own clients write, for all applications.
const reserved = ".balsa/"

func (p Prefix) check() error {
	switch {
	case p.Bytes == "":
		return errors.New("a prefix is empty, so it would include all keys: for that, create a client without prefixes")
	case len(p.Bytes) > wire.MaxPrefix:
		return fmt.Errorf("a prefix has %d bytes; the maximum is %d", len(p.Bytes), wire.MaxPrefix)
	case strings.HasPrefix(reserved, p.Bytes) || strings.HasPrefix(p.Bytes, reserved):
		return fmt.Errorf("a prefix includes keys in %s, which belong to all clients: a prefix already includes the waiters for its locks", reserved)
	}
	return nil
}

// limits contains the prefixes of a client. It never changes once it is in use.
type limits struct {
	prefixes []Prefix
	// waiters has the same prefixes for the keys of those who wait for locks.
	waiters []Prefix
}

func newLimits(right Right, prefixes []Prefix) (*limits, error) {
	if right == Admin {
		return nil, errors.New("an administrator cannot be limited to prefixes: use the right read or write")
	}
	if right == Write && len(prefixes) == 0 {
		return nil, errors.New(`a limited client needs at least one prefix to write, such as "app/"; ` +
			"for the metrics, use the right read")
	}
	l := &limits{}
	for _, p := range prefixes {
		if err := p.check(); err != nil {
			return nil, err
		}
		l.add(p)
	}
	return l, nil
}

func (l *limits) add(p Prefix) {
	l.prefixes = append(l.prefixes, p)
	l.waiters = append(l.waiters, Prefix{wire.WaitersPrefix(p.Bytes), p.ReadOnly})
}

// intersect returns the limits that allow what both l and other allow. It returns false if that is nothing, because
// limits without prefixes would allow the metrics.
func (l *limits) intersect(other *limits) (*limits, bool) {
	both := &limits{}
	for _, a := range l.prefixes {
		for _, b := range other.prefixes {
			longer := Prefix{max(a.Bytes, b.Bytes), a.ReadOnly || b.ReadOnly}
			if strings.HasPrefix(longer.Bytes, min(a.Bytes, b.Bytes)) && !slices.Contains(both.prefixes, longer) {
				both.add(longer)
			}
		}
	}
	return both, len(both.prefixes) > 0 || len(l.prefixes)+len(other.prefixes) == 0
}

// MetricsOnly reports whether the client is limited, and has no prefixes. It may read the metrics, and nothing else.
func (c Client) MetricsOnly() bool { return c.Limited() && len(c.limits.prefixes) == 0 }

// Limited reports whether the right of the client applies only to some prefixes.
func (c Client) Limited() bool { return c.limits != nil }

// Prefixes returns the prefixes of a limited client as the file contains them, and "" for other clients.
func (c Client) Prefixes() string {
	if !c.Limited() {
		return ""
	}
	return formatPrefixes(c.limits.prefixes)
}

// Allows reports whether the client has a right for a key, and so for all keys that begin with it.
func (c Client) Allows(needed Right, key string) bool {
	includes := func(p Prefix) bool { return strings.HasPrefix(key, p.Bytes) && (needed <= Read || !p.ReadOnly) }
	return c.Right >= needed &&
		(!c.Limited() || slices.ContainsFunc(c.limits.prefixes, includes) || slices.ContainsFunc(c.limits.waiters, includes))
}

func formatPrefixes(prefixes []Prefix) string {
	words := make([]string, len(prefixes))
	for i, p := range prefixes {
		words[i] = p.String()
	}
	return strings.Join(words, " ")
}

// parsePrefixes parses the end of a line. The quotes are required: without them, a space, a # or a
// file that is cut off would leave a shorter prefix, which includes more keys.
func parsePrefixes(text string) ([]Prefix, error) {
	var prefixes []Prefix
	for {
		text = strings.TrimLeftFunc(text, unicode.IsSpace)
		if text == "" || text[0] == '#' {
			return prefixes, nil
		}
		var p Prefix
		text, p.ReadOnly = strings.CutPrefix(text, readOnlyMark)
		quoted, err := strconv.QuotedPrefix(text)
		text = text[len(quoted):]
		next, _ := utf8.DecodeRuneInString(text)
		if err != nil || quoted[0] != '"' || text != "" && next != '#' && !unicode.IsSpace(next) {
			return nil, fmt.Errorf(`prefix %d is invalid: want straight double quotes, and spaces between prefixes, as in "app/" %s"shared/"; `+
				`within the quotes, write \" and \\`, len(prefixes)+1, readOnlyMark)
		}
		if !utf8.ValidString(quoted) {
			return nil, fmt.Errorf(`prefix %d is not UTF-8: save the file as UTF-8, and write other bytes like \xff`, len(prefixes)+1)
		}
		p.Bytes, _ = strconv.Unquote(quoted) // QuotedPrefix has checked it
		prefixes = append(prefixes, p)
	}
}
