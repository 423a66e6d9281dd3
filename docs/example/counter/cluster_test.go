package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// With this variable, the test program is the counter.
const asCounter = "BALSA_TEST_COUNTER"

func TestMain(m *testing.M) {
	if os.Getenv(asCounter) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

type process struct {
	*testcluster.Process
	args []string
	http string
}

func newProcess(t *testing.T, id int, gossip string, seeds ...string) *process {
	a := testcluster.FreeAddresses(t, 2)
	p := &process{http: a[0]}
	p.args = []string{"-id", strconv.Itoa(id), "-dir", t.TempDir(), "-http", p.http, "-gossip", gossip, "-rpc", a[1]}
	for _, seed := range seeds {
		p.args = append(p.args, "-seed", seed)
	}
	p.start(t)
	return p
}

func (p *process) start(t *testing.T) {
	cmd := exec.Command(os.Args[0], p.args...)
	cmd.Env = append(os.Environ(), asCounter+"=1")
	p.Process = testcluster.Start(t, cmd)
}

func (p *process) request(ctx context.Context, method, path string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://"+p.http+path, nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
}

func (p *process) read(t *testing.T, path string) (value int64) {
	t.Helper()
	testcluster.Until(t, "a read", func() bool {
		var err error
		value, err = p.request(t.Context(), http.MethodGet, path)
		return err == nil
	})
	return value
}

// createCluster returns the status and the text of the response, once the node listens.
func (p *process) createCluster(t *testing.T, voters string) (status int, text string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), "PUT", "http://"+p.http+"/cluster?voters="+voters, nil)
	if err != nil {
		t.Fatal(err)
	}
	var response *http.Response
	testcluster.Until(t, "a response", func() bool {
		response, err = http.DefaultClient.Do(request)
		return err == nil
	})
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}

// increments adds 1 to a counter of its own, until ctx ends. So each result shows whether an increment
// was lost or repeated. It returns the lowest and the highest value that the counter can have.
func increments(ctx context.Context, t *testing.T, p *process, path string, acknowledged *atomic.Int64) (least, most int64) {
	for ctx.Err() == nil {
		most++
		value, err := p.request(ctx, http.MethodPost, path+"?add=1")
		if err != nil {
			<-time.After(20 * time.Millisecond)
			continue
		}
		if value <= least || value > most {
			t.Errorf("%s is %d after an increment, want %d to %d", path, value, least+1, most)
			break
		}
		least = value
		acknowledged.Add(1)
	}
	return least, most
}

func TestSignalClosesTheReplica(t *testing.T) {
	level.CI(t)
	if runtime.GOOS == "windows" {
		t.Skip("needs signals")
	}
	t.Parallel()
	p := newProcess(t, 1, "127.0.0.1:0")
	p.read(t, "/debug/vars") // a counter like any other
	p.Signal(syscall.SIGTERM)
	if code := p.Wait(); code != 0 {
		t.Errorf("the exit code is %d", code)
	}
	if _, err := os.Stat(filepath.Join(p.args[slices.Index(p.args, "-dir")+1], "snapshot")); err != nil {
		t.Errorf("Close has written no snapshot: %v", err)
	}
}

func TestClusterIsCreatedOnRequest(t *testing.T) {
	level.CI(t)
	t.Parallel()
	gossip := testcluster.FreeAddresses(t, 1)[0]
	p := newProcess(t, 2, gossip, gossip)
	refusals := map[string]string{"two": "a list of IDs", "": "first voters", "1,2": "call Init on node 1"}
	for voters, want := range refusals {
		if status, text := p.createCluster(t, voters); status == http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("voters=%s: %d %s, want an error with %q", voters, status, text, want)
		}
	}
	for range 2 {
		if status, text := p.createCluster(t, "2"); status != http.StatusOK {
			t.Fatal(text)
		}
	}
	p.read(t, "/cluster") // a counter like any other
}

func TestIncrementsSurviveKills(t *testing.T) {
	level.CI(t)
	t.Parallel()
	gossip := testcluster.FreeAddresses(t, 4)
	seeds := gossip[:3]
	var nodes []*process
	for i := range seeds {
		nodes = append(nodes, newProcess(t, i+1, gossip[i], seeds...))
	}
	if status, text := nodes[0].createCluster(t, "1,2,3"); status != http.StatusOK {
		t.Fatal(text)
	}
	for _, p := range nodes {
		p.read(t, "/")
	}
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var acknowledged atomic.Int64
	var least, most [6]int64
	for i := range least {
		p := nodes[i%3]
		clients.Go(func() { least[i], most[i] = increments(ctx, t, p, fmt.Sprint("/", i), &acknowledged) })
	}
	awaitIncrements := func(n int64) {
		t.Helper()
		n += acknowledged.Load()
		testcluster.Until(t, "increments", func() bool { return acknowledged.Load() >= n })
	}

	awaitIncrements(700) // more than the log keeps
	fourth := newProcess(t, 4, gossip[3], seeds...)
	if fourth.read(t, "/0") == 0 {
		t.Fatal("the fourth node lacks the increments")
	}
	// The log may arrive after the response.
	fourth.Output().Await(t, "receiving a snapshot")
	nodes = append(nodes, fourth)

	old, _ := testcluster.AwaitLeader(t, nodes)
	old.Kill()
	awaitIncrements(100)
	old.start(t)
	awaitIncrements(100)
	for _, p := range nodes {
		p.Kill()
	}
	for _, p := range nodes {
		p.start(t)
	}
	awaitIncrements(100)
	stop()
	clients.Wait()
	for i := range least {
		for id, p := range nodes {
			if value := p.read(t, fmt.Sprint("/", i)); value < least[i] || value > most[i] {
				t.Errorf("counter %d is %d on node %d, want %d to %d", i, value, id+1, least[i], most[i])
			}
		}
	}
}
