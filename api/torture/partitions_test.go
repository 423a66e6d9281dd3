//go:build unix

package torture

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// chatting returns the commands of three nodes that only send data to each other. The first sends
// that many times as much as the others. peer is the placeholder at which they reach {gossip}.
func chatting(first, peer string) (nodes []string) {
	for _, size := range []string{first, "1", "1"} {
		nodes = append(nodes, os.Args[0]+" node "+size+" {dir} {rpc} {gossip} {proxy1} {proxy2} {proxy3} "+
			strings.ReplaceAll("{PEER1} {PEER2} {PEER3}", "PEER", peer))
	}
	return nodes
}

// awaitChat is the Setup for these nodes.
const awaitChat = "until [ -e {dir1}/listens -a -e {dir2}/listens -a -e {dir3}/listens ]; do sleep 0.05; done"

// runRound runs one round of faults, and returns the report.
func runRound(t *testing.T, cfg Config) Report {
	t.Helper()
	cfg.Workload, cfg.FaultInterval = "registers", 400*time.Millisecond
	r := startSlowly(t, cfg)
	until(t, r, func() bool { return r.FaultsLeft() == 0 })
	return r.Stop(t.Context())
}

func wantLines(t *testing.T, report Report, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)^" + pattern).MatchString(report.String()) {
			t.Errorf("no line like %q:\n%v", pattern, report)
		}
	}
}

// namedStore is a correct store whose answers have the name that node returns.
func namedStore(node func(*http.Request) string) *valueStore {
	return &valueStore{answer: func(w http.ResponseWriter, r *http.Request, _ int64, _ history.Input, out *history.Output) bool {
		return json.NewEncoder(w).Encode(map[string]any{"outcome": out.Outcome, "found": out.Found, "value": out.Value, "node": node(r)}) == nil
	}}
}

func TestPassWithoutFailoverSaysSo(t *testing.T) {
	level.Alone(t)
	for peer, leaks := range map[string]bool{"gossip": true, "gossip-proxy": false} {
		t.Run(peer, func(t *testing.T) {
			report := runRound(t, Config{
				Driver: driverFor(t, namedStore(func(*http.Request) string { return "n1" })), Nodes: chatting("1", peer),
				Setup: awaitChat, Faults: []string{isolation}, FailoverTimeout: 3 * time.Second,
			})
			if leaks {
				wantLines(t, report, `the partition leaks: .* at \{gossip\d\};`)
				wantNoResult(t, report, "the partition leaks")
				return
			}
			wantLines(t, report, `  partition of node \d`, `linearizable, no lost writes; .*; no failover was seen`)
			if text, err := json.Marshal(report); err != nil || !regexp.MustCompile(`"effects":\[\{"fault":"partition of.*"warnings":.*no failover`).Match(text) {
				t.Errorf("%v: %s", err, text)
			}
		})
	}
}

// The primary of this store acknowledges writes although it is isolated. Only a driver that starts
// later finds the other one.
func TestPartitionOfAsynchronousPrimaryLastsUntilFailover(t *testing.T) {
	level.Alone(t)
	var primaryOf sync.Map // by the address of a driver
	var isRunning atomic.Bool
	driver := driverFor(t, namedStore(func(r *http.Request) string {
		name, _ := primaryOf.LoadOrStore(r.RemoteAddr, map[bool]string{false: "old", true: "new"}[isRunning.Load()])
		return name.(string)
	}))
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driver, Nodes: chatting("100", "gossip-proxy"), Setup: awaitChat,
		Faults: []string{isolation}, FaultInterval: time.Second,
	})
	isRunning.Store(true)
	until(t, r, func() bool { return r.FaultsLeft() == 0 || strings.Contains(r.Progress().String(), tookOver) })
	wantLines(t, r.Stop(t.Context()), "  partition of node 1.*: another node took over")
}

func TestNewFaultsRunOnlyWhenNamed(t *testing.T) {
	t.Parallel()
	usual := []string{killOne, killAll, isolation, pauseOne, pauseAll}
	for _, c := range []struct {
		faults         string
		nodes, proxies int
		want           []string
		says           string
	}{
		{"", 3, 3, usual, ""},
		{"", 1, 0, []string{killOne, pauseOne}, ""},
		{"", 3, 0, []string{killOne, killAll, pauseOne, pauseAll}, "leave out partition: a partition needs proxies"},
		{"one-way", 3, 3, []string{oneWay}, ""},
		{"all", 3, 3, append([]string{cutLink, oneWay, slowLink, powerLoss}, usual...), ""},
		{"all", 3, 0, []string{killOne, killAll, pauseOne, pauseAll, powerLoss}, "leaves out partition, cut-link, one-way, slow-link: a partition needs proxies"},
		{"all", 1, 1, []string{killOne, pauseOne, isolation, powerLoss}, "leaves out cut-link, one-way, slow-link: a partial partition needs several nodes"},
		{"all slow-link", 3, 0, nil, "a partition needs proxies"},
		{"cut-link", 1, 1, nil, "needs several nodes"},
	} {
		r, err := newRun(Config{Driver: "true"})
		if err != nil {
			t.Fatal(err)
		}
		r.cfg.Faults, r.cluster = strings.Fields(c.faults), &cluster{members: slices.Repeat([]*member{{}}, c.nodes)}
		r.cluster.network.proxies = c.proxies
		kinds, err := r.chooseKinds()
		said := strings.Trim(fmt.Sprint(r.leftOut), "[]")
		if err != nil {
			said = err.Error()
		}
		kinds = slices.DeleteFunc(kinds, func(kind string) bool { return kind == allFaults })
		if !slices.Equal(slices.Sorted(slices.Values(kinds)), slices.Sorted(slices.Values(c.want))) || !strings.Contains(said, c.says) || c.says == "" && said != "" {
			t.Errorf("%+v: got %v and %q", c, kinds, said)
		}
	}
}

func TestPartialPartitionThatCutsNothingLeavesNoResult(t *testing.T) {
	level.CI(t)
	t.Parallel()
	idle := "sleep 600 # {rpc} {proxy}"
	report := runRound(t, Config{Driver: driverFor(t, &valueStore{}), Nodes: []string{idle, idle}, Faults: []string{cutLink}})
	if err := report.Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "cut-link between nodes 1 and 2 cut no connection") {
		t.Error(err)
	}
}

func TestPartialPartitionThatLeaksLeavesNoResult(t *testing.T) {
	level.Alone(t)
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driverFor(t, &valueStore{}), Nodes: chatting("1", "gossip"), Setup: awaitChat,
		Faults: []string{cutLink}, FaultInterval: 400 * time.Millisecond,
	})
	untilFaults(t, r, 1)
	wantNoResult(t, r.Stop(t.Context()), "the partition leaks")
}
