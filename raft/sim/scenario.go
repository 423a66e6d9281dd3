package sim

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"balsa/raft"
)

// Scenario is a deterministic run: a cluster in which everything takes its default time,
// a list of actions on it, and a list of overrides of the defaults. It is recorded from a
// random run (see [Record]), produced by the model checker, or written by hand; [Shrink]
// shortens it. Unlike a seed, it stays valid when the simulator changes how it draws
// faults.
//
// Its text format has a line for each action, after lines that describe the
// cluster, and before a line with the result. A "#" begins a comment.
//
//	balsa scenario 1
//	world nodes=3 ticks=100 clients=1
//	core election-ticks=10 heartbeat-ticks=2
//	5.000 timeout n1
//	5.000 next n1>n2 PreVote lost
//	20.000 put n1 client=1 key=0
//	21.000 cut n1>n2 n2>n1
//	30.000 crash n1
//	end 0123456789abcdef clean
//
// Times are in ticks. "next" overrides the default at the next visit of a point, here the
// next PreVote message from n1 to n2. "next+2" skips two visits at the same time. "cut"
// also accepts groups of nodes that remain connected: "cut n1,n2|n3".
type Scenario struct {
	// nodes, Servers and Ticks have the meaning of [Options].
	nodes, Servers, Ticks int
	// clients is the number of clients, keys the number of keys that they use.
	clients, keys int
	// Core sets the timeouts and limits of every core.
	Core raft.Config
	// Settle is how long effects of the actions may last after the last one: at least the
	// longest time in any action. Zero means one tick more than twice that time.
	Settle Time
	// ByHand means that until the end of the actions, no clock ticks, no message arrives
	// and no slow write finishes without an action.
	ByHand bool
	// stage is a stage of the course if the servers are a student's: see student.go.
	stage int

	// Actions are ordered by time.
	Actions []Action
	// Ending is how the run must end, if known.
	Ending *Ending
}

// Ending is the result of a run.
type Ending struct {
	// Rule is the violated guarantee, or empty.
	Rule string
	// state is the hash of the final state: see [Result].
	state uint64
}

func (e Ending) String() string {
	if e.Rule == "" {
		return fmt.Sprintf("%016x clean", e.state)
	}
	return fmt.Sprintf("%016x violates %s", e.state, e.Rule)
}

// EndingOf returns the ending of a run, given its results.
func EndingOf(r Result, err error) *Ending {
	e := &Ending{state: r.state}
	if violation, ok := errors.AsType[*Violation](err); ok {
		e.Rule = violation.Rule
	}
	return e
}

// Limits for scenarios, because files may come from any source.
const (
	maxActions = 400_000
	maxClients = 64
	// maxScenarioTicks limits the length of a scenario.
	maxScenarioTicks = 100_000
	maxElectionTicks = 1000
	maxLimit         = 1 << 30
	// maxPadding limits one command, maxPaddingInAll the sum of all commands.
	maxPadding, maxPaddingInAll = 4096, 16 << 20
	// maxTicksAtOnce limits the ticks of one action, maxTicksInAll their sum.
	maxTicksAtOnce, maxTicksInAll = 10_000, 1_000_000
	slowestPeriod, fastestPeriod  = 10 * oneTick, oneTick / 10
)

// Record simulates a cluster like [Run], and also returns the run as a scenario.
// Replaying the scenario gives the same hash.
func Record(o Options) (Scenario, Result, error) {
	t := &choiceLog{recording: true, visited: map[place]visit{}}
	result, err := runs(o, t)
	if err != nil && !errors.As(err, new(*Violation)) {
		return Scenario{}, result, err
	}
	o, _ = o.withDefaults()
	core := *o.core
	core.Random, core.Trace = nil, nil
	return Scenario{
		nodes: o.Nodes, Servers: o.Servers, Ticks: o.Ticks, clients: o.Workload.Clients, keys: max(1, o.Workload.Keys),
		Core: core, Settle: o.settleTime(),
		Actions: t.actions, Ending: EndingOf(result, err),
	}, result, err
}

// Replay runs a scenario. Like [Run], it writes every event to trace, unless that is nil.
// It does not compare the result with Ending: see [checkScenario].
func Replay(s Scenario, trace io.Writer) (Result, error) {
	if err := s.validate(); err != nil {
		return Result{}, err
	}
	return s.world(trace).result()
}

// world returns the world of a scenario, with its actions scheduled.
func (s Scenario) world(trace io.Writer) *world {
	s.Core.SendAtOnce = s.Core.SendAtOnce || s.ByHand // by hand, each step should be visible
	w := newWorld(Options{
		Nodes: s.nodes, Servers: s.Servers, Ticks: s.Ticks, core: &s.Core, Faults: &Faults{},
		Workload: &Workload{Clients: s.clients, Keys: s.keys}, Trace: trace, traceLength: 200, stage: s.stage,
	})
	w.scripted = true
	w.settleTime = cmp.Or(s.Settle, oneTick+2*s.longest())
	w.repeat = "balsa sim --scenario FILE --trace"
	w.choices = &choiceLog{overrides: map[place][]Action{}, visited: map[place]visit{}}
	if s.ByHand {
		w.hand = &Hand{w: w, scenario: s, record: record{texts: map[string]string{}}}
	}
	for _, a := range s.Actions {
		switch {
		case a.Verb == Next:
			w.choices.expect(a)
		case !s.ByHand:
			w.plan(a.at, func() { w.perform(a) })
		}
	}
	return w
}

// checkScenario replays a scenario and returns an error if the result differs from its Ending.
func checkScenario(s Scenario, trace io.Writer) (Result, error) {
	result, err := Replay(s, trace)
	if err != nil && !errors.As(err, new(*Violation)) {
		return result, err
	}
	switch e := EndingOf(result, err); {
	case s.Ending == nil:
		return result, errors.New("sim: the scenario has no end line, so there is no result to compare with")
	case e.Rule != s.Ending.Rule:
		return result, fmt.Errorf("sim: the scenario should end with %q, but ends with %q: %w", s.Ending, e, cmp.Or(err, errNoViolation))
	case e.state != s.Ending.state:
		return result, fmt.Errorf("sim: the scenario should end with %q, but ends with %q", s.Ending, e)
	}
	return result, nil
}

var errNoViolation = errors.New("no rule is violated")

// runByItself lets a world that was moved by hand run by itself. Messages in flight are
// lost.
func (w *world) runByItself() {
	if w.hand == nil {
		return
	}
	w.hand = nil
	for _, n := range w.nodes {
		if !n.up {
			continue
		}
		n.scheduleTick(n.clock.period)
		for _, p := range n.core.Status().Peers {
			if p.State == "snapshot" { // by hand, its core still waits for the end of the transfer
				n.sendSnapshot(w.node(p.ID))
			}
		}
	}
}

// longest returns the longest time in any action.
func (s Scenario) longest() Time {
	var longest Time
	for _, a := range s.Actions {
		longest = max(longest, a.length)
		if a.Verb == Throttle {
			longest = max(longest, maxQueueing*ticks(s.Core.ElectionTicks))
		}
		if a.Verb == Next && choicePoints[a.point].unit == isTime && choicePoints[a.point].mayOutlastFaults {
			longest = max(longest, Time(a.value))
		}
	}
	return longest
}

// validate checks everything that the simulation relies on.
func (s Scenario) validate() error {
	invalid := func(format string, args ...any) error { return fmt.Errorf("sim: "+format, args...) }
	switch c := s.Core; {
	case s.nodes < 1 || s.nodes > maxNodes || s.Servers < s.nodes || s.Servers > maxNodes:
		return invalid("nodes=%d max-nodes=%d: both must be 1 to %d, and nodes must not exceed max-nodes", s.nodes, s.Servers, maxNodes)
	case s.Ticks < 1 || s.Ticks > maxScenarioTicks:
		return invalid("ticks=%d: must be 1 to %d", s.Ticks, maxScenarioTicks)
	case s.clients < 0 || s.clients > maxClients || s.keys < 1 || s.keys > maxKeys:
		return invalid("clients=%d keys=%d: must be 0 to %d clients and 1 to %d keys", s.clients, s.keys, maxClients, maxKeys)
	case c.ElectionTicks < 2 || c.ElectionTicks > maxElectionTicks || c.HeartbeatTicks < 1 || 2*c.HeartbeatTicks > c.ElectionTicks:
		return invalid("election-ticks=%d heartbeat-ticks=%d: election-ticks must be 2 to %d, and at least twice heartbeat-ticks",
			c.ElectionTicks, c.HeartbeatTicks, maxElectionTicks)
	case len(s.Actions) > maxActions:
		return invalid("%d actions: at most %d are allowed", len(s.Actions), maxActions)
	}
	if err := s.validateStage(); err != nil {
		return err
	}
	for _, limit := range coreLimits(&s.Core) {
		if *limit.value < 0 || *limit.value > maxLimit {
			return invalid("%s=%d: must be 0 to %d", limit.name, *limit.value, maxLimit)
		}
	}
	padding, ticksInAll, last := 0, 0, Time(0)
	for _, a := range s.Actions {
		if err := s.validateAction(a); err != nil {
			return fmt.Errorf("sim: %q: %w", a, err)
		}
		if a.at < last {
			return invalid("%q follows an action at %s: order the actions by time", a, last)
		}
		last = a.at
		padding += a.padding + len(a.text)
		if a.Verb == Ticks || a.Verb == Pause {
			ticksInAll += a.count
		}
	}
	switch {
	case s.Settle < 0 || s.Settle > 2*ticks(maxScenarioTicks) || s.Settle > 0 && s.Settle < s.longest():
		return invalid("settle=%s: must be at least the longest time in any action, %s", s.Settle, s.longest())
	case padding > maxPaddingInAll:
		return invalid("%d bytes of padding: at most %d are allowed", padding, maxPaddingInAll)
	case ticksInAll > maxTicksInAll:
		return invalid("%d extra ticks: at most %d are allowed", ticksInAll, maxTicksInAll)
	}
	return nil
}

// validateAction checks one action by itself.
func (s Scenario) validateAction(a Action) error {
	form, known := forms[a.Verb]
	if !known {
		return fmt.Errorf("unknown action %q", a.Verb)
	}
	if s.stage >= storeStage {
		if err := validateStoreAction(a); err != nil {
			return err
		}
	} else if s.stage > 0 && !slices.Contains(courseVerbs, a.Verb) {
		return fmt.Errorf("the course has no action %q", a.Verb)
	}
	if a.at < 0 || a.at > ticks(s.Ticks) && a.Verb != Next || a.at > 2*ticks(maxScenarioTicks) {
		return fmt.Errorf("the time must be between 0 and %d ticks", s.Ticks)
	}
	isNode := func(id raft.NodeID) bool { return id >= 1 && int(id) <= s.Servers }
	who := form.location
	if a.Verb == Next {
		var err error
		if who, err = a.validateChoice(); err != nil {
			return err
		}
	}
	most := maxTicksAtOnce
	switch a.Verb {
	case Throttle:
		most = maxLimit // bytes
	case Room:
		most = int(raft.NoRoom)
	}
	switch {
	case who == atNode && !isNode(a.node), who == onLink && (!isNode(a.node) || !isNode(a.peer)):
		return fmt.Errorf("unknown node: choose n1 to n%d", s.Servers)
	case who == onLink && a.node == a.peer:
		return errors.New("a link must connect two different nodes")
	case who != onLink && a.peer != raft.None && !isNode(a.peer):
		return fmt.Errorf("unknown node: choose n1 to n%d", s.Servers)
	case a.Verb == Hint && a.peer == raft.None:
		return errors.New("lost= is missing: it names the node at the other end of the connection")
	case a.length < 0 || a.length > ticks(maxScenarioTicks):
		return fmt.Errorf("a time must be between 0 and %d ticks", maxScenarioTicks)
	case a.count < 0 || a.count > most, a.Verb == shorten && a.value < 0:
		return fmt.Errorf("a number must be between 0 and %d", most)
	case a.client < 0 || a.client > s.clients || a.key < 0 || a.key >= s.keys:
		return fmt.Errorf("unknown client or key: there are clients 0 to %d and %d keys, numbered from 0", s.clients, s.keys)
	case a.padding < 0 || a.padding > maxPadding || len(a.text) > maxPadding:
		return fmt.Errorf("the padding must be between 0 and %d bytes", maxPadding)
	case a.client > 0 && strings.Contains(a.text, ","):
		return errors.New("only client 0 can make several requests at once")
	case (a.Verb == Change) != (a.change != nil):
		return errors.New("set= and remove= are for the action change only")
	}
	if a.Verb == Log {
		if terms, err := parseTerms(a.text); err != nil {
			return err
		} else if last := terms[len(terms)-1]; last > raft.Term(a.count) {
			return fmt.Errorf("a server in term %d cannot have an entry of term %d", a.count, last)
		}
	}
	for _, l := range a.links {
		if !isNode(l.From) || !isNode(l.To) || l.From == l.To {
			return fmt.Errorf("unknown link %s>%s", l.From, l.To)
		}
	}
	if c := a.change; c != nil {
		invalid := func(s changedServer) bool { return !isNode(s.id) || s.disk < 0 || s.disk > 1<<16-1 }
		if slices.ContainsFunc(c.set, invalid) ||
			slices.ContainsFunc(c.remove, func(id raft.NodeID) bool { return !isNode(id) }) || len(c.set) > maxNodes || len(c.remove) > maxNodes {
			return fmt.Errorf("unknown server: choose n1 to n%d, and disks up to 65535", s.Servers)
		}
	}
	return nil
}

// validateChoice checks the point and the value of an override, and returns where the
// point is.
func (a Action) validateChoice() (location, error) {
	if int(a.point) >= len(choicePoints) || a.kind >= messageKind(len(messageKinds)) || a.skip < 0 || a.skip > maxLimit {
		return anywhere, errors.New("unknown point")
	}
	p := choicePoints[a.point]
	most := int64(maxLimit)
	switch p.unit {
	case isFlag:
		most = 1
	case isTime:
		most = int64(ticks(maxScenarioTicks))
	}
	switch {
	case a.value < 0 || a.value > most || p.unit == isFlag && a.value == 0:
		return anywhere, fmt.Errorf("the value must be between 0 and %d", most)
	case a.point == choiceClock && (Time(a.value) < fastestPeriod || Time(a.value) > slowestPeriod):
		return anywhere, fmt.Errorf("the length of a tick must be between %s and %s", fastestPeriod, slowestPeriod)
	case (p.location == onLink) != (a.kind != noMessage):
		return anywhere, errors.New("a kind of message is required for a point on a link, and not allowed elsewhere")
	}
	return p.location, nil
}

// limit is a numeric field of a core's configuration.
type limit struct {
	name  string
	value *int
}

func coreLimits(c *raft.Config) []limit {
	return []limit{
		{"max-message-bytes", &c.MaxMessageBytes},
		{"max-window-messages", &c.MaxWindowMessages},
		{"max-window-bytes", &c.MaxWindowBytes},
		{"max-unapplied-bytes", &c.MaxUnappliedBytes},
		{"max-apply-bytes", &c.MaxApplyBytes},
		{"max-promotion-lag", &c.MaxPromotionLag},
		{"cache-bytes", &c.CacheBytes},
	}
}
