package scale

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

// The thousands of clients of BenchmarkFailover run in a child process, so that their CPU time can be measured, and
// so that the lock's holder does not wait behind their goroutines. The child is this program, with crowdVariable set.

const crowdVariable = "SCALE_CROWD"

// crowdConfig is the value of crowdVariable, in JSON.
type crowdConfig struct {
	Addresses []string
	CertsDir  string
	Token     string
	Clients   int
	// TTL, if it is set, makes the clients wait for lockKey in sessions with this lifetime. Otherwise, they
	// watch counterKey.
	TTL time.Duration
}

var (
	counterKey = []byte("counter")
	lockKey    = []byte("lock")
)

const sessionTTL = 10 * time.Second // the default of balsa lock

func (c crowdConfig) newClient() (*client.Client, error) {
	dir, err := certs.OpenClient(c.CertsDir)
	if err != nil {
		return nil, err
	}
	return client.New(client.Config{Addresses: c.Addresses, TLS: dir.Client(), Token: c.Token})
}

// crowd is the child process.
type crowd struct {
	*testcluster.Process
	questions io.Writer
	answers   *bufio.Scanner
}

// startCrowd returns when all clients watch or wait.
func startCrowd(b *testing.B, config crowdConfig) *crowd {
	text, err := json.Marshal(config)
	check(b, err)
	program, err := os.Executable()
	check(b, err)
	cmd := exec.Command("nice", "-n", strconv.Itoa(*niceness), program)
	cmd.Env = append(os.Environ(), crowdVariable+"="+string(text))
	questions, err := cmd.StdinPipe()
	check(b, err)
	answers, err := cmd.StdoutPipe()
	check(b, err)
	c := &crowd{testcluster.Start(b, cmd), questions, bufio.NewScanner(answers)}
	c.await(b, 0)
	return c
}

// await waits until each watch has seen the counter reach a value, or each waiter has renewed its session again.
// With allDone, it waits until each waiter has had the lock.
func (c *crowd) await(b *testing.B, counter int) {
	fmt.Fprintln(c.questions, counter)
	if !c.answers.Scan() {
		b.Fatal("the process of the clients has exited")
	}
	if failures := c.answers.Text(); failures != "" {
		b.Error(failures)
	}
}

const allDone = -1

// member is one client of the crowd.
type member struct {
	counter atomic.Int64
	session atomic.Pointer[client.Session]
	// done is set when a waiter has released the lock, or the client has failed with err.
	done atomic.Bool
	err  error
}

// runCrowd is the main function of the child. It answers each call of [crowd.await] with one line.
func runCrowd(text string) error {
	var config crowdConfig
	if err := json.Unmarshal([]byte(text), &config); err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	members := make([]member, config.Clients)
	for i := range members {
		c, err := config.newClient()
		if err != nil {
			return err
		}
		m := &members[i]
		m.counter.Store(-1)
		running.Go(func() {
			defer c.Close()
			defer m.done.Store(true)
			if config.TTL > 0 {
				m.err = m.wait(ctx, c, config.TTL)
			} else {
				m.err = m.watch(ctx, c)
			}
		})
		m.await(0, time.Time{}) // one by one, because only the failover is to be a burst
	}
	for questions := bufio.NewScanner(os.Stdin); questions.Scan(); {
		counter, _ := strconv.ParseInt(questions.Text(), 10, 64)
		fmt.Println(awaitAll(members, counter))
	}
	return nil
}

// awaitAll returns a line that describes the failures so far, or "".
func awaitAll(members []member, counter int64) string {
	asked := time.Now()
	var failures []error
	for i := range members {
		m := &members[i]
		if m.await(counter, asked); m.done.Load() && m.err != nil {
			failures = append(failures, m.err)
		}
	}
	if len(failures) == 0 {
		return ""
	}
	return fmt.Sprintf("%d clients have failed, the first with %q", len(failures), failures[0])
}

func (m *member) await(counter int64, asked time.Time) {
	for !m.done.Load() {
		s := m.session.Load()
		if counter != allDone && (m.counter.Load() >= counter || s != nil && s.Renewed().After(asked)) {
			return
		}
		time.Sleep(time.Millisecond)
	}
}

// watch fails if it misses a value of the counter, or sees one twice.
func (m *member) watch(ctx context.Context, c *client.Client) error {
	for update, err := range c.Watch(ctx, counterKey, 0) {
		if err != nil {
			return err
		}
		m.counter.CompareAndSwap(-1, 0)
		for _, change := range update.Changes {
			if want := strconv.FormatInt(m.counter.Add(1), 10); string(change.Value) != want {
				return fmt.Errorf("the counter has changed to %s, want %s", change.Value, want)
			}
		}
	}
	return nil
}

func (m *member) wait(ctx context.Context, c *client.Client, ttl time.Duration) error {
	s, err := c.OpenSession(ctx, ttl)
	if err != nil {
		return err
	}
	m.session.Store(s)
	lock, err := s.Lock(ctx, lockKey, nil)
	if err != nil {
		return err
	}
	return lock.Unlock(ctx)
}
