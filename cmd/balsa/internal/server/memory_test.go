package server

import (
	"bytes"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"strings"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/level"
)

func TestEachShareHoldsLargestItem(t *testing.T) {
	for _, maxValue := range []int{1, mib, 4 * mib, 8 * mib, kv.MaxValue} {
		cfg := Config{MaxValue: maxValue}
		for _, cfg.Memory = range []int{0, cfg.leastMemory().bytes, 2 * cfg.leastMemory().bytes, 64 << 30} {
			b := cfg.budget()
			command := max(kv.MaxKey+maxValue, kv.MaxTxnBytes) + 100
			for name, share := range map[string]struct{ has, needs int }{
				"pending writes": {b.pendingWrites, command + 128<<10}, // with small writes of other clients
				"messages":       {b.messages, max(command, b.pendingWrites)},
				"bodies":         {b.bodies, max(maxValue*4/3+6*kv.MaxKey, wire.MaxTxnBody)},
				"reads":          {b.reads, 1},
			} {
				if share.has < share.needs {
					t.Errorf("%s, with values of %d bytes and --memory %d: %d, want %d", name, maxValue, cfg.Memory, share.has, share.needs)
				}
			}
		}
	}
}

func TestBudgetFollowsSettingsAndContainer(t *testing.T) {
	for _, test := range []struct {
		name            string
		cfg             Config
		total           int
		refused, warned string
	}{
		{name: "default", total: 512 * mib},
		{name: "large machine", cfg: Config{AvailableMemory: 64 << 30}, total: 512 * mib},
		{name: "small container", cfg: Config{AvailableMemory: 256 * mib}, total: 224 * mib},
		{name: "smallest container", cfg: Config{AvailableMemory: 128 * mib}, total: 128 * mib},
		{name: "too small container", cfg: Config{AvailableMemory: 64 * mib}, total: 128 * mib, warned: "provide more memory\""},
		{name: "more than the container", cfg: Config{Memory: 1 << 30, AvailableMemory: 256 * mib}, total: 1 << 30, warned: "or lower --memory"},
		{name: "history beyond the container", cfg: Config{WatchHistory: 64 * mib, AvailableMemory: 256 * mib}, total: 512 * mib, warned: "or lower --watch-history"},
		{name: "large values", cfg: Config{MaxValue: 8 * mib}, total: 800 * mib},
		{name: "long history", cfg: Config{WatchHistory: 1 << 30}, total: 8 << 30},
		{name: "little for large values", cfg: Config{Memory: 128 * mib, MaxValue: 8 * mib}, total: 128 * mib, warned: "set --memory to 192MiB"},
		{name: "too little", cfg: Config{Memory: 128*mib - 1}, refused: "127MiB is too small: use at least 128MiB"},
		{name: "too little for values", cfg: Config{Memory: 128 * mib, MaxValue: 9 * mib}, refused: "for --max-value-size: use at least 144MiB"},
		{name: "too little for history", cfg: Config{Memory: 128 * mib, WatchHistory: 17 * mib}, refused: "for --watch-history: use at least 136MiB"},
		{name: "too little for connections", cfg: Config{Memory: 128 * mib, MaxConnections: 4096}, refused: "for --max-connections: use at least 456MiB"},
	} {
		t.Run(test.name, func(t *testing.T) {
			cfg := test.cfg
			cfg.MaxValue = max(cfg.MaxValue, mib)
			if err := cfg.validateMemory(); test.refused != "" {
				if err == nil || !strings.Contains(err.Error(), test.refused) {
					t.Errorf("the error is %v, want one with %q", err, test.refused)
				}
				return
			} else if err != nil {
				t.Fatal(err)
			}
			var log bytes.Buffer
			s := &server{cfg: cfg, budget: cfg.budget(), log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))}
			s.reportBudget()
			if s.budget.total != test.total {
				t.Errorf("the budget is %s, want %s", inMiB(s.budget.total), inMiB(test.total))
			}
			if !strings.Contains(log.String(), test.warned) || test.warned == "" && log.Len() > 0 {
				t.Errorf("the log is %q, want %q", &log, test.warned)
			}
		})
	}
}

func TestDefaultBudgetKeepsLimitsForClients(t *testing.T) {
	cfg := DefaultConfig()
	standard := cfg.budget()
	if standard.connections != api.DefaultMaxConnections || standard.watches != api.DefaultMaxConnections/2 || standard.bodies != 32*mib {
		t.Errorf("the budget is %+v", standard)
	}
	cfg.MaxValue, cfg.MaxConnections = 15*mib, 100_000
	b := cfg.budget()
	if b.bodies < 6*cfg.MaxValue || b.connections != 100_000 || b.watches != 50_000 {
		t.Errorf("with higher settings, the budget is %+v", b)
	}
	if b.history != standard.history || b.stateCache != standard.stateCache || b.logMemTable != standard.logMemTable {
		t.Errorf("higher settings have enlarged the caches: %+v", b)
	}
}

// The test runs in a process of its own, because it changes the garbage collector for good.
func TestHeapGrowsByFixedAmountOfGarbage(t *testing.T) {
	level.Alone(t)
	const cache = 256 * mib
	if os.Getenv("BALSA_TEST_COLLECTOR") == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "BALSA_TEST_COLLECTOR=1", "GOGC=")
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	Config{Memory: 1 << 30, MaxValue: mib}.budget().limitProcess()
	if limit := debug.SetMemoryLimit(-1); limit < 512*mib || limit > 1<<30-programMemory {
		t.Errorf("the limit of the collector is %d", limit)
	}
	defer runtime.KeepAlive(make([]byte, cache))
	goal := []runtimemetrics.Sample{{Name: "/gc/heap/goal:bytes"}}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		runtime.GC()
		if runtimemetrics.Read(goal); goal[0].Value.Uint64() < cache+cache/4 {
			return
		}
	}
	t.Errorf("with %d bytes in use, the next collection is due at %d", cache, goal[0].Value.Uint64())
}
