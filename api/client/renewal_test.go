package client_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
)

const (
	sessionTTL = 10 * time.Second
	// settling is how long the sessions run after a fault, before and while new connections are counted.
	settling = 2 * sessionTTL
)

// renewals is a load of sessions on a [slowCluster], and a fault.
type renewals struct {
	sessions int
	// shared gives all sessions one client.
	shared bool
	// queue, if it is set, limits the link: the renewals fill half of it, and it drops packets that would wait longer.
	queue time.Duration
	// latency is the time that the cluster needs for a request.
	latency time.Duration
	// pause stops all nodes for that long.
	pause time.Duration
	// freeze stops the leader for good, and node 1 replaces it.
	freeze bool
	seed   uint64
}

// jitter keeps events apart, so that the seed decides their order. Go's scheduler would choose it anew in each run.
func (l renewals) jitter() time.Duration {
	return time.Duration(rand.New(rand.NewPCG(l.seed, uint64(time.Now().UnixNano()))).Int64N(int64(time.Millisecond)))
}

// renewedCluster adds connections and lost packets to a slowCluster.
type renewedCluster struct {
	renewals
	slowCluster
	resumes         atomic.Pointer[time.Time]
	dials, requests atomic.Int64
}

// transmit sends a packet, and like TCP resends it after longer and longer pauses if the link drops it. size is its
// share of a renewal's bytes.
func (s *renewedCluster) transmit(ctx context.Context, size float64) bool {
	if s.renewals.queue == 0 {
		return ctx.Err() == nil
	}
	for again := 200*time.Millisecond + s.renewals.queue; time.Until(s.slowCluster.queue.add(0)) > s.renewals.queue; {
		if !sleepFor(ctx, again) {
			return false
		}
		again *= 2
	}
	return s.slowCluster.queue.pass(ctx, s.timeFor(size))
}

func (s *renewedCluster) timeFor(size float64) time.Duration {
	return time.Duration(size * float64(sessionTTL/3/2) / float64(s.sessions))
}

func sleepFor(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// connections is the transport of one client.
type connections struct {
	*renewedCluster
	// balanced makes the address a load balancer, which takes the nodes in turn.
	balanced bool
	mu       sync.Mutex
	idle     map[string][]int // for each address, the nodes that its idle connections lead to
	opened   int
}

// take returns the node of an idle connection, or else of a new one.
func (c *connections) take(port string) (node int, reused bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if idle := c.idle[port]; len(idle) > 0 {
		c.idle[port] = idle[:len(idle)-1]
		return idle[len(idle)-1], true
	}
	c.dials.Add(1)
	c.opened++
	if c.balanced {
		return c.opened%3 + 1, false
	}
	node, _ = strconv.Atoi(port)
	return node, false
}

func (c *connections) CloseIdleConnections() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, idle := range c.idle {
		c.slowCluster.queue.add(c.timeFor(0.4 * float64(len(idle))))
	}
	clear(c.idle)
}

// RoundTrip charges 0.4 renewals for opening a connection, and as much for closing it, as without TLS.
func (c *connections) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, port := r.Context(), r.URL.Port()
	c.requests.Add(1)
	node, reused := c.take(port)
	dialed := reused || c.transmit(ctx, 0.2)
	if reused || dialed && c.transmit(ctx, 0.2) {
		if trace := httptrace.ContextClientTrace(ctx); trace != nil {
			trace.GotConn(httptrace.GotConnInfo{Reused: reused})
		}
		if c.transmit(ctx, 0.5) && c.execute(ctx, node) && c.transmit(ctx, 0.5) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.idle[port] = append(c.idle[port], node)
			return c.respond(node), nil
		}
	}
	c.slowCluster.queue.add(c.timeFor(0.4))
	return nil, ctx.Err()
}

func (s *renewedCluster) execute(ctx context.Context, node int) bool {
	if int64(node) == s.silent.Load() {
		<-ctx.Done()
	}
	return sleepFor(ctx, max(0, time.Until(*s.resumes.Load()))+s.latency+s.jitter())
}

func (s *renewedCluster) respond(node int) *http.Response {
	w := httptest.NewRecorder()
	w.Header().Set(wire.HeaderNode, strconv.Itoa(node))
	w.Header().Set(wire.HeaderLeader, "2")
	if s.silent.Load() == 2 {
		w.Header().Set(wire.HeaderLeader, "1")
	}
	fmt.Fprint(w, `{"session":1,"ttl":"10s"}`)
	return w.Result()
}

// renewalOutcome counts what has happened to the sessions.
type renewalOutcome struct {
	// lost sessions have ended, and stopped ones have at some time missed the deadline for stopping work.
	lost, stopped int64
	// dials counts all connections. lateDials and lateRequests count only from long after the fault.
	dials, lateDials, lateRequests int64
}

// keepPlain renews a session at the leader, one request at a time, until the session is lost or ctx ends.
func keepPlain(ctx context.Context, transport http.RoundTripper) {
	for renewed := time.Now(); sleepFor(ctx, time.Until(renewed.Add(sessionTTL/3))); {
		limited, cancel := context.WithDeadline(ctx, renewed.Add(sessionTTL*9/10))
		r, _ := http.NewRequestWithContext(limited, http.MethodPut, "http://127.0.0.1:2/api/sessions/1", nil)
		renewed = time.Now()
		response, err := transport.RoundTrip(r)
		if cancel(); err != nil {
			return
		}
		response.Body.Close()
	}
}

// keep holds a session until it is lost or ctx ends. It reports whether work had to stop at some time.
func keep(ctx context.Context, t *testing.T, c *client.Client) (stopped bool) {
	s, err := c.OpenSession(ctx, sessionTTL)
	if err != nil {
		t.Error(err)
		return false
	}
	for s.Context().Err() == nil && sleepFor(ctx, 50*time.Millisecond) {
		stop, _ := s.Deadlines()
		stopped = stopped || time.Now().After(stop)
		sleepFor(ctx, time.Until(stop))
	}
	return stopped
}

// run uses plain HTTP if there are no addresses.
func (l renewals) run(t *testing.T, addresses ...string) (o renewalOutcome) {
	synctest.Test(t, func(t *testing.T) {
		s := &renewedCluster{renewals: l}
		s.resumes.Store(new(time.Now()))
		ctx, cancel := context.WithCancel(t.Context())
		var lost, stopped atomic.Int64
		var sessions sync.WaitGroup
		var c *client.Client
		for i := range l.sessions {
			transport := &connections{renewedCluster: s, balanced: len(addresses) == 1, idle: map[string][]int{}}
			if len(addresses) > 0 && (i == 0 || !l.shared) {
				c = openClient(t, client.Config{Addresses: addresses, WithoutBatches: true})
				c.SetTransport(transport)
			}
			own := c
			sessions.Go(func() {
				if own == nil {
					keepPlain(ctx, transport)
				} else if keep(ctx, t, own) {
					stopped.Add(1)
				}
				if ctx.Err() == nil {
					lost.Add(1)
				}
			})
			time.Sleep(sessionTTL/3/time.Duration(l.sessions) + l.jitter()/100)
		}
		time.Sleep(sessionTTL)
		if s.resumes.Store(new(time.Now().Add(l.pause))); l.freeze {
			s.silent.Store(2)
		}
		time.Sleep(settling)
		dials, requests := s.dials.Load(), s.requests.Load()
		time.Sleep(settling)
		cancel()
		sessions.Wait()
		o = renewalOutcome{lost: lost.Load(), stopped: stopped.Load(), dials: s.dials.Load(),
			lateDials: s.dials.Load() - dials, lateRequests: s.requests.Load() - requests}
	})
	return o
}

// eachAddressCount runs the load with the address of a load balancer, and with those of the three nodes.
func (l renewals) eachAddressCount(t *testing.T, check func(*testing.T, renewalOutcome)) {
	for _, addresses := range [][]string{threeAddresses[:1], threeAddresses} {
		name := fmt.Sprintf("queue %v, latency %v, shared %t, seed %d", l.queue, l.latency, l.shared, l.seed)
		t.Run(fmt.Sprintf("%s, %d addresses", name, len(addresses)), func(t *testing.T) {
			o := l.run(t, addresses...)
			t.Logf("%+v", o)
			check(t, o)
		})
	}
}

// Copies of renewals, and their connections, must not keep the link overloaded after the pause.
func TestSessionsThatFillHalfOfLinkSurvivePause(t *testing.T) {
	const ms = time.Millisecond
	loads := []renewals{
		{queue: 600 * ms},
		{queue: 600 * ms, shared: true},
		{queue: 300 * ms},
		{queue: 300 * ms, shared: true},
	}
	for _, load := range loads[:level.Pick(1, len(loads), len(loads))] {
		load.sessions = 300
		load.pause = 3 * time.Second
		for load.seed = range level.Pick[uint64](1, 2, 10) {
			plain := load.run(t)
			load.eachAddressCount(t, func(t *testing.T, o renewalOutcome) {
				if o.lost > plain.lost || o.lateDials > 0 {
					t.Errorf("the client: %+v; plain HTTP: %+v", o, plain)
				}
			})
		}
	}
}

// Plain HTTP loses every session here. So does a client that delays its second copy because the cluster is slow.
func TestSessionsSurviveFrozenLeaderOfSlowCluster(t *testing.T) {
	const ms = time.Millisecond
	for _, latency := range []time.Duration{1000 * ms, 1700 * ms, 2500 * ms, 3200 * ms, 3900 * ms} {
		load := renewals{sessions: 20, latency: latency, freeze: true}
		if plain := load.run(t); plain.lost != int64(load.sessions) {
			t.Errorf("plain HTTP: %+v", plain)
		}
		load.eachAddressCount(t, func(t *testing.T, o renewalOutcome) {
			if o.lost > 0 || o.stopped > 0 && latency <= 1700*ms {
				t.Errorf("%+v", o)
			}
		})
	}
}

// Otherwise, a load that takes half of the cluster's capacity would keep it slow.
func TestSlowClusterGetsLessThanTwiceThePlainRenewals(t *testing.T) {
	for _, latency := range []time.Duration{time.Second, 2 * time.Second, 3 * time.Second} {
		load := renewals{sessions: 20, latency: latency}
		plain := load.run(t)
		load.eachAddressCount(t, func(t *testing.T, o renewalOutcome) {
			if o.lost > 0 || o.lateDials > 0 || o.lateRequests > plain.lateRequests*18/10 {
				t.Errorf("the client: %+v; plain HTTP: %+v", o, plain)
			}
		})
	}
}

func TestThirdCopyOfRenewalPassesTwoSilentNodes(t *testing.T) {
	// Two of five nodes are a minority, so work must not even have to stop.
	for size, within := range map[int]time.Duration{3: sessionTTL * 9 / 10, 5: sessionTTL * 6 / 10} {
		synctest.Test(t, func(t *testing.T) {
			store := apitest.NewStore(t)
			store.RaiseVersion(t)
			serve := serveStore(store)
			nodes := slices.Repeat([]http.HandlerFunc{serve}, size)
			nodes[0] = func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPut {
					freeze(w, r)
				} else {
					serve(w, r)
				}
			}
			nodes[1] = nodes[0]
			s := openSession(t, pipedClient(t, client.Config{}, nodes...), sessionTTL)
			opened := s.Renewed()
			if time.Sleep(within - time.Millisecond); !s.Renewed().After(opened) {
				t.Errorf("%d nodes: no renewal has succeeded within %v", size, within)
			}
		})
	}
}

// If all nodes have paused, the response to each copy competes with those to the originals.
func TestQuickClusterGetsCopiesOfRenewalAsLateAsTheyHelp(t *testing.T) {
	const ms = time.Millisecond
	for addresses, want := range map[int][]time.Duration{
		1: {3300 * ms, 5100 * ms, 5800 * ms, 7600 * ms}, // a load balancer may choose the frozen node twice
		3: {3300 * ms, 5100 * ms, 7800 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := apitest.NewStore(t)
			store.RaiseVersion(t)
			serve, began := serveStore(store), time.Now()
			arrivals := make(chan time.Duration, 100)
			paused := func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodPut {
					serve(w, r)
					return
				}
				arrivals <- time.Since(began).Round(100 * ms)
				freeze(w, r)
			}
			c := pipedClient(t, client.Config{}, slices.Repeat([]http.HandlerFunc{paused}, addresses)...)
			<-openSession(t, c, sessionTTL).Context().Done()
			var got []time.Duration
			for len(arrivals) > 0 {
				got = append(got, <-arrivals)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%d addresses: renewals arrive at %v, want %v", addresses, got, want)
			}
		})
	}
}

// The read finds the new leader while the first copy waits. The second copy must not be sent to the frozen node, too.
func TestCopyOfRenewalAvoidsFrozenLeaderWhoeverIsElected(t *testing.T) {
	for _, elected := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			store := storeWith(t, "v", "k")
			store.RaiseVersion(t)
			serve := serveStore(store)
			var frozen atomic.Bool
			node := func(id int) http.HandlerFunc {
				return func(w http.ResponseWriter, r *http.Request) {
					switch {
					case id == 1 && frozen.Load():
						freeze(w, r)
					case r.URL.Path == "/api/cluster":
						fmt.Fprintf(w, `{"node_id":%d,"leader_id":%d,"term":2}`, id, elected)
					default:
						serve(w, r)
					}
				}
			}
			c := pipedClient(t, client.Config{}, node(1), node(2), node(3))
			s := openSession(t, c, sessionTTL)
			opened := s.Renewed()
			stop, _ := s.Deadlines()
			frozen.Store(true)
			time.Sleep(sessionTTL * 35 / 100)
			if _, err := c.Get(t.Context(), []byte("k")); err != nil {
				t.Fatal(err)
			}
			if time.Sleep(time.Until(stop)); !s.Renewed().After(opened) {
				t.Errorf("node %d is elected, and the program must stop", elected)
			}
		})
	}
}
