package sim

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"balsa/raft"
)

// scenarioOf returns a scenario with a small cluster and the given actions.
func scenarioOf(actions ...string) string {
	return scenarioMagic + "\nworld nodes=3 max-nodes=4 ticks=100 clients=2 keys=2 by-hand\ncore election-ticks=10 heartbeat-ticks=2\n" +
		strings.Join(actions, "\n") + "\n"
}

func TestActionsRoundTrip(t *testing.T) {
	lines := []string{
		"0.000 next n1 draw 3", "0.000 next n1>n2 PreVote lost", "0.000 next+2 n1>n2 AppendEntries delay 0.730",
		"0.000 next n2 crash.sent", "0.000 next choose 2", "0.500 next n1>n2 Snapshot again 2.000",
		"1.000 crash n1", "1.000 start n1", "1.000 wipe n2", "1.000 pause n2 for=2.500 ticks=3", "1.000 full n2 for=2.500", "1.000 room n2 level=3",
		"2.000 cut n1>n2 n2>n1", "2.000 cut", "2.001 heal", "2.100 clog n1>n2 for=1.000", "2.100 throttle n1>n2 bytes=125000 for=1.000",
		"3.000 compact n1 keep=3", "3.000 compact-all n1", "3.000 announce n1", "3.000 lose-writes n1 entries=3", "3.000 back-up n1", "3.000 restore n1", "3.000 restore-all n1", "3.000 restore-all n1 unsafe", "3.000 damage n1 back=2", "3.000 extra-snapshot n1>n4",
		"4.000 change n1 set=n4,n2#7:voter remove=n3 base-index=1", "4.000 change n1",
		"5.000 transfer n1", "5.000 transfer n1 to=n2", "5.000 hint n1 lost=n2",
		"6.000 put n1 client=1 key=1 padding=20 if-unchanged", "6.000 delete n1 client=1", "6.000 retry n1 client=1", "6.000 read n1 client=2",
		"7.000 timeout n1", "7.000 tick n1 times=3",
		"8.000 deliver n1>n2 AppendEntries", "8.000 copy n1>n2 ReadIndex", "8.000 lose n2>n1 PreVoteReply skip=2", "8.000 shorten n1>n2 AppendEntries skip=1 keep=2", "8.000 lose-all", "8.000 written n1",
		"9.000 deliver-all", "9.000 deliver-all n1>", "9.000 deliver-all >n2 PreVote", "9.000 lose-all n1>n2 AppendEntries", "9.000 stabilize", "9.000 elect n1",
		"9.000 slow-disk n1", "9.000 slow-disk n1 sync=50.000", "9.000 written n1 times=2", "9.000 fast-disk n1", "9.000 flush n1", "9.000 snapshot n1>n2", "9.000 log n1 term=3 terms=1,1,3",
		"9.000 put n1 text=a,b", "9.000 apply n1", "9.000 lose-writes n1 entries=2 unsafe",
	}
	s, err := ParseScenario([]byte(scenarioOf(append(lines, "end 0123456789abcdef violates Some Rule")...)))
	if err != nil {
		t.Fatal(err)
	}
	verbs := map[Verb]bool{}
	for i, a := range s.Actions {
		verbs[a.Verb] = true
		if a.String() != lines[i] {
			t.Errorf("%q is written %q", lines[i], a)
		}
	}
	for verb := range forms {
		if !verbs[verb] {
			t.Errorf("%s is not tested", verb)
		}
	}
	if want := (Ending{Rule: "Some Rule", state: 0x0123456789abcdef}); s.Ending == nil || *s.Ending != want {
		t.Errorf("the end is %v", s.Ending)
	}
	again, err := ParseScenario([]byte(s.String()))
	if err != nil || !reflect.DeepEqual(again, s) {
		t.Errorf("the scenario changes when it is written and parsed: %v\n%s", err, again)
	}
}

func TestCutAcceptsGroups(t *testing.T) {
	s, err := ParseScenario([]byte(scenarioOf("1 cut n1,n2|n3 # and a comment")))
	if err != nil {
		t.Fatal(err)
	}
	want := []Link{{1, 3}, {2, 3}, {3, 1}, {3, 2}}
	if got := s.Actions[0]; !reflect.DeepEqual(got.links, want) || got.at != oneTick {
		t.Errorf("it cuts %v at %s", got.links, got.at)
	}
}

func TestOverrideOfFormerPointIsIgnored(t *testing.T) {
	s, err := ParseScenario([]byte(scenarioOf("1 crash n1", "1 next n1 marker-unsynced")))
	if err != nil || len(s.Actions) != 1 {
		t.Errorf("the actions are %v, and the error is %v", s.Actions, err)
	}
}

func TestManualWorldNeedsNoTimes(t *testing.T) {
	s, err := ParseScenario([]byte(scenarioMagic + "\nworld nodes=3 by-hand\ncore election-ticks=10 heartbeat-ticks=2\nelect n1\n2.500 crash n1\nstart n1\n"))
	if err != nil {
		t.Fatal(err)
	}
	var times []Time
	for _, a := range s.Actions {
		times = append(times, a.at)
	}
	if want := []Time{oneTick, 2500, 3500}; !slices.Equal(times, want) || s.Ticks != 4 {
		t.Errorf("actions at %v of %d ticks, want %v", times, s.Ticks, want)
	}
}

func TestInvalidScenariosAreRejected(t *testing.T) {
	for name, text := range map[string]string{
		"nothing":           "",
		"another version":   "balsa scenario 2\n",
		"no world":          scenarioMagic + "\n",
		"no core":           scenarioMagic + "\nworld nodes=3 ticks=10\n",
		"ten nodes":         strings.Replace(scenarioOf(), "nodes=3 max-nodes=4", "nodes=10", 1),
		"no ticks":          strings.Replace(scenarioOf(), "ticks=100 clients=2 keys=2 by-hand", "", 1),
		"no time":           strings.Replace(scenarioOf("crash n1"), "by-hand", "", 1),
		"endless":           strings.Replace(scenarioOf(), "ticks=100", "ticks=100000000", 1),
		"an unknown number": strings.Replace(scenarioOf(), "clients=2", "servants=2", 1),
		"twice":             strings.Replace(scenarioOf(), "clients=2", "clients=2 clients=2", 1),
		"quick heartbeats":  strings.Replace(scenarioOf(), "heartbeat-ticks=2", "heartbeat-ticks=9", 1),
		"no such verb":      scenarioOf("1.000 explode n1"),
		"nowhere":           scenarioOf("1.000 crash"),
		"no such node":      scenarioOf("1.000 crash n5"),
		"a node like none":  scenarioOf("1.000 crash nx"),
		"a link to itself":  scenarioOf("1.000 clog n1>n1"),
		"a late action":     scenarioOf("101.000 crash n1"),
		"out of order":      scenarioOf("2.000 crash n1", "1.000 start n1"),
		"four decimals":     scenarioOf("1.0001 crash n1"),
		"a negative time":   scenarioOf("-1.000 crash n1"),
		"no such point":     scenarioOf("1.000 next n1 hiccup"),
		"no such message":   scenarioOf("1.000 next n1>n2 Telegram lost"),
		"a flag of three":   scenarioOf("1.000 next n1>n2 PreVote lost 3"),
		"a point, no value": scenarioOf("1.000 next n1 draw"),
		"a stopped clock":   scenarioOf("1.000 next n1 clock 0.001"),
		"no such key":       scenarioOf("1.000 put n1 key=2"),
		"no such client":    scenarioOf("1.000 put n1 client=3"),
		"much padding":      scenarioOf("1.000 put n1 padding=5000"),
		"too many ticks":    scenarioOf("1.000 tick n1 times=10001"),
		"a vague hint":      scenarioOf("1.000 hint n1"),
		"terms go back":     scenarioOf("1.000 log n1 term=3 terms=1,3,2"),
		"a later entry":     scenarioOf("1.000 log n1 term=3 terms=1,4"),
		"a wrong role":      scenarioOf("1.000 change n1 set=n4:boss"),
		"a node in 2 parts": scenarioOf("1.000 cut n1,n2|n2,n3"),
		"no hash":           scenarioOf("end 123 clean"),
		"no result":         scenarioOf("end 0123456789abcdef"),
		"after the end":     scenarioOf("end 0123456789abcdef clean", "1.000 crash n1"),
		"settles too soon":  strings.Replace(scenarioOf("1.000 pause n1 for=50.000"), "keys=2", "keys=2 settle=10.000", 1),
		"many ticks in all": scenarioOf(strings.Split(strings.Repeat("1.000 tick n1 times=10000\n", 101), "\n")...),
		"many bytes in all": scenarioOf(strings.Split(strings.Repeat("1.000 put n1 padding=4096\n", 4097), "\n")...),
	} {
		if s, err := ParseScenario([]byte(text)); err == nil {
			t.Errorf("%s: accepted as\n%s", name, s)
		}
	}
	if _, err := ParseScenario(make([]byte, MaxScenarioBytes+1)); err == nil {
		t.Error("a scenario of any size is accepted")
	}
}

// Replay validates scenarios that were not parsed from text.
func TestReplayValidatesScenario(t *testing.T) {
	good, err := ParseScenario([]byte(scenarioOf()))
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range []Action{
		{Verb: Next, point: choicePoint(len(choicePoints))},
		{Verb: Next, point: choiceLost, node: 1, peer: 2},
		{Verb: Next, point: choiceLost, node: 1, peer: 2, kind: messageKind(len(messageKinds)), value: 1},
		{Verb: Change, node: 1},
		{Verb: Transfer, node: 1, peer: 9},
		{Verb: Cut, links: []Link{{1, 7}}},
	} {
		s := good
		s.Actions = []Action{a}
		if _, err := Replay(s, nil); err == nil || errors.As(err, new(*Violation)) {
			t.Errorf("%q: %v", a, err)
		}
	}
}

// FuzzScenario checks that no text makes the parser panic, and that accepted scenarios
// can be written and parsed without loss.
func FuzzScenario(f *testing.F) {
	f.Add([]byte(scenarioOf("1.000 next+1 n1>n2 PreVote delay 0.730", "2.000 change n1 set=n4#2:voter remove=n2", "end 0123456789abcdef clean")))
	f.Add([]byte(scenarioOf("1.000 cut n1|n2,n3", "1.000 put n1 client=1 key=1 padding=7 # a comment", "2.000 deliver n1>n2 PreVote")))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := ParseScenario(text)
		if err != nil {
			return
		}
		again, err := ParseScenario([]byte(s.String()))
		if err != nil || again.String() != s.String() {
			t.Fatalf("the scenario changes when it is written and parsed: %v\n%s", err, s)
		}
	})
}

// FuzzActions checks that no scenario makes the cores violate a guarantee.
func FuzzActions(f *testing.F) {
	r := newRandom(1, "fuzz")
	for range 4 {
		data := make([]byte, 200)
		for i := range data {
			data[i] = byte(r.IntN(256))
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) < 4 || len(data) > 1000 {
			return
		}
		s := scenarioFrom(data)
		if s.validate() != nil {
			return
		}
		result, err := Replay(s, nil)
		if err != nil {
			s.Ending = EndingOf(result, err)
			t.Fatalf("%v\n%s", err, s)
		}
	})
}

// scenarioFrom converts any bytes to a scenario.
func scenarioFrom(data []byte) Scenario {
	s := Scenario{
		nodes: 1 + int(data[0])%4, Servers: 4, Ticks: 150, clients: 2, keys: 2, ByHand: data[1]%4 == 0,
		Core: raft.Config{ElectionTicks: 10, HeartbeatTicks: 2, MaxMessageBytes: int(data[2]) % 64, CacheBytes: int(data[3]) % 64},
	}
	at, verbs := Time(0), slices.Sorted(maps.Keys(forms))
	verbs = slices.DeleteFunc(verbs, func(v Verb) bool { return v == Log }) // it may contradict the others
	for data = data[4:]; len(data) >= 6; data = data[6:] {
		at += Time(data[0]) * oneTick / 8
		number := int(data[5])
		a := Action{at: at, Verb: verbs[int(data[1])%len(verbs)], node: 1 + raft.NodeID(data[2]%4), peer: 1 + raft.NodeID(data[3]%4)}
		switch form := forms[a.Verb]; {
		case a.Verb == Next:
			a.point = choicePoint(int(data[4]) % len(choicePoints))
			switch p := choicePoints[a.point]; {
			case p.unit == isFlag:
				a.value = 1
			case p.unit == isTime:
				a.value = int64(number) * int64(oneTick) / 16
			default:
				a.value = int64(number)
			}
			switch choicePoints[a.point].location {
			case onLink:
				a.kind = 1 + messageKind(number%(len(messageKinds)-1))
			case atNode:
				a.peer = 0
			default:
				a.node, a.peer = 0, 0
			}
		case a.Verb == Change:
			a.peer, a.change = 0, &memberChange{set: []changedServer{{id: 1 + raft.NodeID(number%4), disk: number / 64, voter: data[4]%2 == 0}}}
			if data[4]%4 == 0 {
				a.change = &memberChange{remove: []raft.NodeID{1 + raft.NodeID(number%4)}}
			}
		case a.Verb == Cut:
			a.links, a.node, a.peer = []Link{{a.node, a.peer}, {a.peer, a.node}}, 0, 0
		case form.location == onLink:
			if a.Verb != Clog && a.Verb != ExtraSnapshot {
				a.kind = 1 + messageKind(int(data[4])%(len(messageKinds)-1))
			}
			a.length = Time(number) * oneTick / 8
		case form.location == anywhere:
			a.node, a.peer = 0, 0
		default:
			a.length, a.count, a.client, a.key, a.unchanged = Time(number)*oneTick/8, number%16, int(data[4])%3, number%2, number%3 == 0
		}
		s.Actions = append(s.Actions, a)
	}
	return s
}

func TestMessageNamesMatchTraces(t *testing.T) {
	for _, body := range []raft.Body{
		&raft.RequestVote{PreVote: true}, &raft.RequestVoteReply{PreVote: true}, &raft.RequestVote{}, &raft.RequestVoteReply{},
		&raft.AppendEntries{}, &raft.AppendEntriesReply{}, &raft.ReadIndex{}, &raft.ReadIndexReply{}, &raft.TimeoutNow{},
	} {
		m := raft.Message{Body: body}
		if name := messageKinds[messageKindOf(m)]; !strings.HasPrefix(body.String()+" ", name+" ") {
			t.Errorf("%q has the name %s", body, name)
		}
	}
}
