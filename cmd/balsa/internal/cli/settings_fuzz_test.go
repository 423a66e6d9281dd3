package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// FuzzConfigFile checks that a configuration file either sets flags to values that survive
// formatting and parsing, or is rejected with an error that names the file.
func FuzzConfigFile(f *testing.F) {
	for _, text := range []string{
		"id = 1\nrpc-addr = \"127.0.0.1:21001\"\n",
		"seed-gossip-addrs = [\"a:1\", \"b:2\"]\nmax-value-size = \"2MiB\"\n",
		"heartbeat-interval = \"50ms\"\nautopilot = false\nlog-retention = 10\n",
		"nonsense = 1\n", "id = -1\n", "[id]\nx = 1\n", "id = \n", "config = \"x\"\n", "heartbeat-interval = 1.5\n", "\xff",
		"id = [1, 2]\n", "id = 1979-05-27T07:32:00Z\n", "log-level = \"loud\"\n",
	} {
		f.Add([]byte(text))
	}
	// Found by the fuzzer:
	f.Add([]byte("'"))
	f.Add([]byte("-ip-addrs = [\"a:1\", \"b:2\"]"))
	f.Add([]byte(""))
	f.Fuzz(func(t *testing.T, text []byte) {
		flags := newServe().Flags()
		given := map[*pflag.Flag]bool{}
		if err := readFile(flags, "balsa.toml", bytes.NewReader(text), given); err != nil {
			if !strings.HasPrefix(err.Error(), "--config") {
				t.Errorf("%q: the error does not name the file: %v", text, err)
			}
			return
		}
		flags.VisitAll(func(flag *pflag.Flag) {
			written := flag.Value.String()
			if _, list := flag.Value.(pflag.SliceValue); list {
				return // formatted with brackets, but parsed without
			}
			if _, derived := flag.Value.(notZero); (derived || flag.Name == "id") && written == "0" {
				return // missing
			}
			if err := flag.Value.Set(written); err != nil || flag.Value.String() != written {
				t.Errorf("%q: --%s is %q, which is read as %q, %v", text, flag.Name, written, flag.Value, err)
			}
		})
	})
}

// FuzzByteSize checks that every valid size survives formatting and parsing.
func FuzzByteSize(f *testing.F) {
	for _, text := range []string{"0", "17B", "4KiB", "2 MiB", "1GiB", "-1", "1.5MiB", "99999999999999999999", "1023GiB", "+1"} {
		f.Add(text)
	}
	// Found by the fuzzer:
	f.Add(string("\x89#B"))
	f.Add(string(" "))
	f.Fuzz(func(t *testing.T, text string) {
		var b, again byteSize
		if b.Set(text) != nil {
			return
		}
		if err := again.Set(b.String()); err != nil || again != b || b < 0 {
			t.Errorf("%q is %d, written as %q, which is %d, %v", text, int(b), b.String(), int(again), err)
		}
	})
}
