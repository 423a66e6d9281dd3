package torture

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// TestMain turns this program into a driver if its arguments are "driver URL", and into a node if
// they are "node SIZE DIR RPC GOSSIP PEER...".
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "driver" {
		forward(os.Args[2])
		return
	}
	if len(os.Args) > 6 && os.Args[1] == "node" {
		size, _ := strconv.Atoi(os.Args[2])
		chat(size, os.Args[3], os.Args[4:6], os.Args[6:])
	}
	os.Exit(m.Run())
}

// chat regularly sends some bytes to each peer, and discards what it receives. It creates the
// file dir/listens, and never returns.
func chat(size int, dir string, own, peers []string) {
	for _, address := range own {
		l, err := net.Listen("tcp", address)
		if err != nil {
			panic(err)
		}
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go func() { _, _ = io.Copy(io.Discard, conn) }()
			}
		}()
	}
	if err := os.WriteFile(dir+"/listens", nil, 0o600); err != nil {
		panic(err)
	}
	conns := map[string]net.Conn{}
	for ; ; time.Sleep(10 * time.Millisecond) {
		for _, peer := range peers {
			if conns[peer] == nil {
				conns[peer], _ = net.Dial("tcp", peer) // the peer may still be starting
			} else if _, err := conns[peer].Write(make([]byte, size)); err != nil {
				conns[peer].Close()
				conns[peer] = nil
			}
		}
	}
}

// forward sends each request line to a URL and writes the response as the answer. It ends
// when a response is an error.
func forward(url string) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		response, err := http.Post(url, "application/json", strings.NewReader(lines.Text()))
		if err != nil || response.StatusCode != http.StatusOK {
			fmt.Fprintln(os.Stderr, "the store is broken")
			os.Exit(1)
		}
		_, _ = io.Copy(os.Stdout, response.Body)
		response.Body.Close()
	}
}

// valueStore is a store without revisions.
type valueStore struct {
	mu     sync.Mutex
	values map[history.Text]history.Text
	calls  atomic.Int64
	// refuses selects requests that fail without an effect. It may be nil.
	refuses func(history.Input) bool
	// answer may change or replace the correct answer to a request. It is called after the
	// request has taken effect. It may be nil.
	answer func(w http.ResponseWriter, r *http.Request, call int64, in history.Input, out *history.Output) (answered bool)
}

func (s *valueStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var in history.Input
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	out := history.Output{Outcome: history.Failed}
	if s.refuses == nil || !s.refuses(in) {
		out = s.apply(in)
	}
	if s.answer == nil || !s.answer(w, r, s.calls.Add(1), in, &out) {
		_ = json.NewEncoder(w).Encode(out)
	}
}

func (s *valueStore) apply(in history.Input) history.Output {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, found := s.values[in.Key]
	switch in.Kind {
	case history.Get:
		return history.Output{Outcome: history.OK, Found: found, Value: old}
	case history.Create:
		if found {
			return history.Output{Outcome: history.Conflict}
		}
	case history.CompareAndSet, history.CompareAndDelete:
		if !found || old != in.From {
			return history.Output{Outcome: history.Conflict}
		}
	}
	if in.Kind == history.Delete || in.Kind == history.CompareAndDelete {
		delete(s.values, in.Key)
	} else {
		s.values[in.Key] = in.Value
	}
	return history.Output{Outcome: history.OK}
}

// driverFor returns the command of a driver for the store.
func driverFor(t *testing.T, s *valueStore) string {
	t.Helper()
	s.values = map[history.Text]history.Text{}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return os.Args[0] + " driver " + server.URL
}

// runDriver runs a workload until that many operations have succeeded. With only a few, the run may
// end before the workload has written, and is then inconclusive.
func runDriver(t *testing.T, workload string, s *valueStore, operations int) Report {
	t.Helper()
	r, err := Start(t.Context(), Config{Driver: driverFor(t, s), Workload: workload, Clients: 4, Keys: 2, Seed: 1, Timeout: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	for r.Load().OK < operations && r.working.Err() == nil {
		load.Pause(t.Context(), 5*time.Millisecond)
	}
	return r.Stop(t.Context())
}

func TestCorrectStoreWithDriverPasses(t *testing.T) {
	level.CI(t)
	s := &valueStore{answer: func(w http.ResponseWriter, _ *http.Request, _ int64, in history.Input, out *history.Output) bool {
		absent := in.Kind == history.Get && !out.Found
		if absent {
			fmt.Fprintln(w, `{"outcome":"ok","found":false,"value":null}`) // as many languages write it
		}
		return absent
	}}
	report := runDriver(t, "mixed", s, 1000)
	if err := report.Err(); err != nil || report.Checked < 1000 || report.Conflicts == 0 {
		t.Errorf("%v: %+v", err, report.Counts)
	}
	if len(s.values) > 0 {
		t.Errorf("%d keys were not deleted", len(s.values))
	}
}

// A CI job starts the store just before the run.
func TestRunWaitsForStore(t *testing.T) {
	level.CI(t)
	t.Parallel()
	s := &valueStore{answer: func(w http.ResponseWriter, _ *http.Request, call int64, _ history.Input, _ *history.Output) bool {
		if call == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return call == 1
	}}
	if err := runDriver(t, "registers", s, 100).Err(); err != nil {
		t.Error(err)
	}
}

func TestStaleReadThroughDriverIsDetected(t *testing.T) {
	level.CI(t)
	first := sync.Map{}
	s := &valueStore{answer: func(w http.ResponseWriter, _ *http.Request, call int64, in history.Input, out *history.Output) bool {
		switch {
		case in.Kind != history.Get && in.Kind != history.Put:
			fmt.Fprintln(w, `{"outcome":"unsupported"}`)
			return true
		case out.Found && call%20 == 0:
			old, _ := first.LoadOrStore(in.Key, out.Value)
			out.Value = old.(history.Text)
		}
		return false
	}}
	report := runDriver(t, "mixed", s, 600)
	if err := report.Err(); !errors.Is(err, ErrViolated) || report.Failed > 0 {
		t.Errorf("%v: %+v", err, report.Counts)
	}
	// The number of reads varies: if the two writes overlap, only further reads show their order.
	c, ok := report.Verdict.Contradiction(time.Minute)
	writes := 0
	for _, op := range c.Operations {
		if op.Input.Kind == history.Put {
			writes++
		}
	}
	if !ok || !c.Minimal || writes > 2 {
		t.Errorf("the contradiction is %v, want a minimal one with at most two writes", c.Operations)
	}
}

// The write of a driver that crashes or hangs may have taken effect. The client continues with
// a new process.
func TestLostAnswerOfDriverIsUnknownOutcome(t *testing.T) {
	level.CI(t)
	s := &valueStore{answer: func(w http.ResponseWriter, r *http.Request, call int64, _ history.Input, _ *history.Output) bool {
		switch {
		case call == 200:
			<-r.Context().Done() // until the driver is killed
		case call > 100 && call%97 == 0:
			w.WriteHeader(http.StatusInternalServerError)
		default:
			return false
		}
		return true
	}}
	report := runDriver(t, "registers", s, 800)
	if err := report.Err(); err != nil || report.Unknown < 5 {
		t.Errorf("%v: %+v", err, report.Counts)
	}
}

func TestInvalidAnswerEndsRun(t *testing.T) {
	s := &valueStore{answer: func(w http.ResponseWriter, _ *http.Request, call int64, _ history.Input, _ *history.Output) bool {
		if call > 100 {
			fmt.Fprintln(w, `"ok"`)
		}
		return call > 100
	}}
	err := runDriver(t, "registers", s, 1000).Err()
	if !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), `it answered "ok" to a`) {
		t.Error(err)
	}
}

func TestDriverMayPrintByteOrderMark(t *testing.T) {
	d := driver{command: "echo '\ufeff{\"outcome\":\"ok\"}'; cat >/dev/null", trace: io.Discard, errs: io.Discard}
	defer d.close()
	out, err := d.do(t.Context(), history.Input{Kind: history.Put, Key: "a"}, time.Minute)
	if out.Outcome != history.OK || err != nil {
		t.Errorf("got %+v, %v", out, err)
	}
}

func TestCheckDriverNamesMistake(t *testing.T) {
	level.CI(t)
	for name, c := range map[string]struct{ command, want string }{
		"no such command":  {"no-such-driver", "not found"},
		"no answer":        {"exit 0", "the driver ended"},
		"crash":            {"echo starting >&2; echo connection refused >&2; exit 3", "exit status 3: connection refused"},
		"no JSON":          {"echo hello; cat", "hello"},
		"number as value":  {`while read -r _; do echo '{"outcome":"ok","found":true,"value":1}'; done`, "cannot unmarshal number"},
		"wrong field":      {`while read -r _; do echo '{"outcome":"ok","result":"1"}'; done`, `unknown field "result"`},
		"no get":           {`while read -r _; do echo '{"outcome":"unsupported"}'; done`, "unsupported"},
		"two lines":        {`while read -r _; do printf '{"outcome":"ok"}\n{"outcome":"ok"}\n'; done`, "without a request"},
		"unreachable node": {`while read -r _; do echo '{"outcome":"failed"}'; done`, `answered "failed"`},
	} {
		_, err := CheckDriver(t.Context(), c.command, time.Second, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want: %s", name, err, c.want)
		}
	}
}

func TestCheckDriverFindsWrongAnswers(t *testing.T) {
	driver := driverFor(t, &valueStore{answer: func(_ http.ResponseWriter, _ *http.Request, _ int64, in history.Input, out *history.Output) bool {
		if in.Kind == history.Create {
			out.Outcome = history.OK // even if the key exists
		}
		return false
	}})
	report, err := CheckDriver(t.Context(), driver, time.Minute, io.Discard, io.Discard)
	if err != nil || report.Verdict.Result != history.NotLinearizable {
		t.Errorf("%v, %v", report.Verdict, err)
	}
}

// Otherwise, the report would blame the driver for the end of the run.
func TestRequestAtEndOfRunIsNotTimeout(t *testing.T) {
	run, stop := context.WithCancel(t.Context())
	stop()
	d := driver{command: "cat", trace: io.Discard, errs: io.Discard}
	out, err := d.do(run, history.Input{Kind: history.Get, Key: "a"}, time.Minute)
	if out.Outcome != history.Unknown || !errors.Is(err, client.ErrOutcomeUnknown) || !errors.Is(err, context.Canceled) {
		t.Errorf("%v: %v", out, err)
	}
}
