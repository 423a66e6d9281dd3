package dump

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"balsa/cmd/internal/duration"
	"balsa/kv"
)

// record contains the fields of an object, with their names in lower case.
type record map[string]jsontext.Value

// knownFields are those that the programs write. For balsa, they include those of list and get,
// and for Consul, those of its HTTP API.
var knownFields = map[string][]string{
	Balsa:  {"key", "value", "key_base64", "value_base64", "revision", "applied_index", "session", "ttl"},
	Consul: {"key", "value", "flags", "session", "lockindex", "createindex", "modifyindex"},
	Etcd:   {"key", "value", "create_revision", "mod_revision", "version", "lease"},
}

// Consul's export has no sessions, but its locks and semaphores mark their keys with these flags.
const (
	consulLock      = 0x2ddccbc058a50c18
	consulSemaphore = 0xe0f69a2baa414de0
)

// format returns the program that has written the record. It never judges by the value: the
// text "prod" is valid Base64, too.
func (r record) format(chosen string, at place) (string, error) {
	switch {
	case at == inResponse:
		return Etcd, nil
	case !r.has("key", "key_base64"):
		return "", errors.New(`the field "key" is missing: want objects such as {"key":"a","value":"b"}`)
	case chosen != Auto:
		return chosen, nil
	case r.has("create_revision", "mod_revision"):
		return Etcd, nil
	case r.has("flags"):
		return Consul, nil
	case at == alone || r.has("key_base64", "value_base64", "revision"):
		return Balsa, nil
	}
	return "", errors.New(`this array lacks the field "flags" of Consul, so its values may be text or Base64: ` +
		"add --format balsa for text, --format consul for values in Base64, or --format etcd for keys and values in Base64")
}

// pair returns the key and the value.
func (r record) pair(format string) (key, value []byte, err error) {
	if key, err = r.content("key", format, format == Etcd); err != nil {
		return nil, nil, err
	}
	if value, err = r.content("value", format, format != Balsa); err != nil {
		return nil, nil, err
	}
	switch {
	case len(key) == 0:
		return nil, nil, errors.New("the key is empty")
	case value == nil && (format == Balsa || format == Consul && !r.has("value")): // an empty one is null in Consul's API, and missing in etcd
		return nil, nil, fmt.Errorf(`the value of %.60q is missing; an empty one is "value":""`, key)
	}
	return key, value, nil
}

// content returns the key or the value, or nil if it is missing or null.
func (r record) content(name, format string, encoded bool) ([]byte, error) {
	if other := name + "_base64"; format == Balsa && !r.isNull(other) {
		if !r.isNull(name) {
			return nil, fmt.Errorf("the fields %q and %q are both given: remove one of them", name, other)
		}
		name, encoded = other, true
	}
	if r.isNull(name) {
		return nil, nil
	}
	if r[name].Kind() != '"' {
		return nil, fmt.Errorf("the field %q is not a string: write it in quotes", name)
	}
	text, err := jsontext.AppendUnquote([]byte{}, r[name])
	if err != nil || !encoded {
		return text, err
	}
	if text, err = base64.StdEncoding.AppendDecode([]byte{}, text); err != nil {
		return nil, fmt.Errorf("the field %q must be Base64 in the format of %s: %w", name, format, err)
	}
	return text, nil
}

// ttl returns the ttl to write the key with, or 0 if it has none. The remaining time can be less than a
// cluster accepts. It is then rounded up, because a key may expire late, but never early.
func (r record) ttl(format string) (time.Duration, error) {
	if format != Balsa || r.isNull("ttl") {
		return 0, nil
	}
	ttl, err := duration.Parse(r.scalar("ttl"))
	if err != nil || ttl <= 0 || ttl > kv.MaxLifetime {
		return 0, fmt.Errorf(`invalid ttl %.40s: want a positive time of up to 720h, such as "30s"`, string(r["ttl"]))
	}
	return max(ttl, kv.MinLifetime), nil
}

// expires reports whether the key belongs to a session or a lease.
func (r record) expires(format string) bool {
	if format == Etcd {
		return r.isSet("lease")
	}
	flags, _ := strconv.ParseFloat(r.scalar("flags"), 64) // jq 1.6 and JavaScript round all numbers to this type
	return r.isSet("session") || format == Consul && (flags == consulLock || flags == consulSemaphore)
}

// unknown returns the names of the fields that do not belong to the format.
func (r record) unknown(format string) (names []string) {
	for name := range r {
		if !slices.Contains(knownFields[format], name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// has reports whether one of the fields exists.
func (r record) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return r[name] != nil })
}

func (r record) isNull(name string) bool { return r[name] == nil || r[name].Kind() == 'n' }

// isSet reports whether a field exists, and is not the zero value of its type.
func (r record) isSet(name string) bool {
	return !r.isNull(name) && !slices.Contains([]string{"", "0", "false"}, r.scalar(name))
}

// number returns a field that is a number, and otherwise 0.
func (r record) number(name string) uint64 {
	n, _ := strconv.ParseUint(r.scalar(name), 10, 64)
	return n
}

// scalar returns a field without quotes. The HTTP API of etcd writes numbers as strings.
func (r record) scalar(name string) string { return strings.Trim(string(r[name]), `"`) }
