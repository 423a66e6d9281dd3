//go:build unix

package safeguards

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"balsa/linearizability_test/testcluster"
)

var older = flag.String("older", "", "`directory` with the programs balsa and counter of a release")

func TestMain(m *testing.M) {
	os.Exit(testcluster.Main(m))
}

// program describes how to run and to use one of the programs.
type program struct {
	name string
	// build returns the path of the program of this checkout.
	build func(*testing.T) string
	args  func(*node) []string
	// init makes one attempt to create a cluster through its first node. The IDs are separated by commas.
	init func(first *node, ids string) error
	// write returns the method and the path of a request that sets a key to 1, if it is sent once.
	write func(key string) (method, path string)
	// read returns the path of a linearizable read, and hasOne matches the response for such a key.
	read   func(key string) string
	hasOne string
	// With the flags shortLog, a node keeps far fewer than logEntries entries, once its state is on disk.
	shortLog   []string
	logEntries int
}

var programs = []*program{
	{
		name:  "balsa",
		build: func(t *testing.T) string { return testcluster.Program(t) },
		args: func(n *node) []string {
			// No timeout of the node ends a request before that of the test.
			flags := []string{"--request-timeout", "25s"}
			settings := testcluster.Node{ID: n.id, Dir: n.dir, API: n.http, RPC: n.rpc, Gossip: n.gossip, Seeds: n.seeds, Flags: flags}
			return settings.Args()
		},
		init: func(first *node, ids string) error {
			_, err := first.request(first.f.Context(), "POST", "/api/init", `{"ids":[`+ids+`]}`)
			return err
		},
		write:      func(key string) (string, string) { return "PUT", "/api/kv/" + key },
		read:       func(key string) string { return "/api/consistent_read/" + key },
		hasOne:     `"value":"1"`,
		shortLog:   []string{"--log-retention", "1"},
		logEntries: 60,
	},
	{
		name:  "counter",
		build: func(t *testing.T) string { return build(t, "../../../docs/example/counter") },
		args: func(n *node) []string {
			args := []string{"-id", strconv.Itoa(n.id), "-dir", n.dir, "-http", n.http, "-rpc", n.rpc, "-gossip",
				n.gossip}
			for _, seed := range n.seeds {
				args = append(args, "-seed", seed)
			}
			return args
		},
		init: func(first *node, ids string) error {
			_, err := first.request(first.f.Context(), "PUT", "/cluster?voters="+ids, "")
			return err
		},
		write:      func(key string) (string, string) { return "POST", "/" + key + "?add=1" },
		read:       func(key string) string { return "/" + key },
		hasOne:     `^[1-9]`, // a write whose outcome is unknown is repeated
		logEntries: 700,
	},
}

// forBothPrograms runs a test with the store, and with testdata/replica. That program takes
// the place of the counter, which can neither save a backup nor remove a node.
func forBothPrograms(t *testing.T, test func(t *testing.T, p *program, path string)) {
	if *older != "" {
		t.Skip("these tests use only the programs of this checkout")
	}
	store := *programs[0]
	store.args = func(n *node) []string {
		// A removed node waits for requests that it can no longer complete, until the shutdown timeout.
		return append(programs[0].args(n), "--log-retention", "100", "--stabilization-time", "1s", "--shutdown-timeout", "1s")
	}
	replica := store
	replica.name, replica.build = "replica", func(t *testing.T) string { return build(t, "./testdata/replica") }
	for _, p := range []*program{&store, &replica} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			test(t, p, p.build(t))
		})
	}
}

func build(t *testing.T, source string) string {
	path := filepath.Join(t.TempDir(), filepath.Base(source))
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, source).CombinedOutput(); err != nil {
		t.Fatalf("cannot build %s: %v\n%s", source, err, out)
	}
	// The cache of go test notices changes only in files that the test has looked at. Those of
	// package cluster are among the sources of balsa.
	files, _ := filepath.Glob(source + "/[^.]*.go")
	for _, file := range files {
		_, err := os.Stat(file)
		check(t, err)
	}
	testcluster.Program(t)
	return path
}
