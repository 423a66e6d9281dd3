package sim

import (
	"fmt"
	"strconv"
	"strings"

	"balsa/raft"
)

// MaxScenarioBytes limits the size of a scenario's text.
const MaxScenarioBytes = 32 << 20

const scenarioMagic = "balsa scenario 1"

// location is the kind of place where an action happens.
type location uint8

const (
	anywhere location = iota
	atNode
	onLink
	someLinks // one link (n1>n2), all links from n1 (n1>), all links to n2 (>n2), or all links (no word)
)

// form describes the text of an action: after the verb comes the location, and then
// fields such as for=2.000, in any order. A field that is zero is left out.
type form struct {
	location location
	fields   []field[Action]
	help     string
}

// text returns the name of the field that contains the action's text.
func (v Verb) text() string {
	if v == Log {
		return "terms"
	}
	return "text"
}

// field is a field of a T that is written as name=value, such as for=2.000.
type field[T any] struct {
	name string
	unit unit
	get  func(*T) int64
	set  func(*T, int64)
}

func numberField[T any, N ~int | ~int64 | ~uint64](name string, unit unit, at func(*T) *N) field[T] {
	return field[T]{name, unit,
		func(t *T) int64 { return int64(*at(t)) },
		func(t *T, v int64) { *at(t) = N(v) }}
}

func flagField[T any](name string, at func(*T) *bool) field[T] {
	return field[T]{name, isFlag,
		func(t *T) int64 { return int64(count(*at(t))) },
		func(t *T, v int64) { *at(t) = v != 0 }}
}

// assigned formats the fields that are not zero.
func assigned[T any](fields []field[T], t *T) []string {
	var words []string
	for _, f := range fields {
		if v := f.get(t); v != 0 {
			words = append(words, f.unit.assign(f.name, v))
		}
	}
	return words
}

var (
	fieldFor       = numberField("for", isTime, func(a *Action) *Time { return &a.length })
	fieldClient    = numberField("client", isNumber, func(a *Action) *int { return &a.client })
	fieldKey       = numberField("key", isNumber, func(a *Action) *int { return &a.key })
	fieldPadding   = numberField("padding", isNumber, func(a *Action) *int { return &a.padding })
	fieldKeep      = numberField("keep", isNumber, func(a *Action) *int64 { return &a.value })
	fieldUnchanged = flagField("if-unchanged", func(a *Action) *bool { return &a.unchanged })
	fieldUnsafe    = flagField("unsafe", func(a *Action) *bool { return &a.unsafe })
)

func fieldCount(name string) field[Action] {
	return numberField(name, isNumber, func(a *Action) *int { return &a.count })
}

func fieldPeer(name string) field[Action] {
	return numberField(name, isServer, func(a *Action) *raft.NodeID { return &a.peer })
}

var forms = map[Verb]form{
	Crash:         {atNode, nil, "the process crashes; the point `survive` sets how many unfinished writes survive"},
	Start:         {atNode, nil, "a crashed process restarts"},
	Wipe:          {atNode, nil, "the server crashes and loses its disk, unless the cluster could not recover from that"},
	Pause:         {atNode, []field[Action]{fieldFor, fieldCount("ticks")}, "the process is paused; when it continues, it receives this many ticks at once"},
	Full:          {atNode, []field[Action]{fieldFor}, "snapshots do not fit on the disk, and writes to the log may fail"},
	Room:          {atNode, []field[Action]{fieldCount("level")}, "from now on, the server reports to have this much room: for all (0), over quota (1), only a reserve (2), none (3)"},
	Cut:           {anywhere, nil, "cut these links and repair all others"},
	Heal:          {anywhere, nil, "repair all links"},
	Clog:          {onLink, []field[Action]{fieldFor}, "the link holds back all messages"},
	Throttle:      {onLink, []field[Action]{fieldCount("bytes"), fieldFor}, "the link carries at most this many bytes per tick, first in, first out"},
	Compact:       {atNode, []field[Action]{fieldCount("keep")}, "the log is compacted up to the last entry whose effect is on disk, except for this many entries"},
	announce:      {atNode, nil, "the leader tells its followers which entries all members have stored"},
	CompactAll:    {atNode, nil, "the log is compacted as far as possible"},
	ExtraSnapshot: {onLink, nil, "a leader sends a snapshot that was not requested"},
	LoseWrites:    {atNode, []field[Action]{fieldCount("entries"), fieldUnsafe}, "the process crashes and its disk loses this many durable entries, unless the cluster could not recover from that; with `unsafe`, even then"},
	BackUp:        {atNode, nil, "the data directory is copied"},
	Restore:       {atNode, nil, "the process crashes, and its log is replaced by the one in the copy"},
	RestoreAll:    {atNode, []field[Action]{fieldUnsafe}, "the process crashes, and its whole directory is replaced by the copy, unless the cluster needs the missing data; with `unsafe`, even then"},
	Damage:        {atNode, []field[Action]{fieldCount("back")}, "an entry on the disk is corrupted: the last one (1), the one before it (2), and so on"},
	Change:        {atNode, nil, "an operator requests a membership change: `set=n4,n5:voter,n2#1 remove=n3 base-index=7`"},
	Transfer:      {atNode, []field[Action]{fieldPeer("to")}, "an operator requests a transfer of leadership"},
	Hint:          {atNode, []field[Action]{fieldPeer("lost")}, "the server is notified that its connection to this node is lost"},
	Write:         {atNode, []field[Action]{fieldClient, fieldKey, fieldPadding, fieldUnchanged}, "a client writes a key; with `if-unchanged`, only if the key has not changed since the client last saw it"},
	Erase:         {atNode, []field[Action]{fieldClient, fieldKey, fieldPadding, fieldUnchanged}, "a client deletes a key; the options are those of `put`"},
	Read:          {atNode, []field[Action]{fieldClient, fieldKey}, "a client reads a key"},
	Retry:         {atNode, []field[Action]{fieldClient}, "a client that waits for a response sends its request again"},
	Timeout:       {atNode, nil, "the server's election timeout elapses, and it starts an election if it can"},
	Ticks:         {atNode, []field[Action]{fieldCount("times")}, "the clock ticks"},
	Deliver:       {onLink, []field[Action]{fieldCount("skip")}, "the oldest message of a kind on the link is delivered, after skipping this many"},
	Copy:          {onLink, []field[Action]{fieldCount("skip")}, "like `deliver`, but a copy of the message stays in flight"},
	Lose:          {onLink, []field[Action]{fieldCount("skip")}, "like `deliver`, but the message is lost"},
	shorten:       {onLink, []field[Action]{fieldCount("skip"), fieldKeep}, "an AppendEntries, selected as for `deliver`, stays in flight with only its first entries, as if its sender had a smaller limit"},
	DeliverAll:    {someLinks, nil, "messages in flight are delivered: all, those of one kind, or those on some links (`n1>n2`, `n1>`, `>n2`)"},
	LoseAll:       {someLinks, nil, "like `deliver-all`, but the messages are lost"},
	Stabilize:     {anywhere, nil, "messages are delivered until none is in flight, but at most 2,000"},
	Elect:         {atNode, nil, "the server becomes leader, and all messages are delivered"},
	SlowDisk:      {atNode, []field[Action]{numberField("sync", isTime, func(a *Action) *Time { return &a.length })}, "from now on, each sync of the disk takes this long; without `sync`, no write finishes before `fast-disk` or `written`"},
	FastDisk:      {atNode, nil, "the disk is as fast as usual again"},
	Written:       {atNode, []field[Action]{fieldCount("times")}, "the oldest write becomes durable"},
	apply:         {atNode, nil, "a student's store applies its committed entries; on other servers, nothing happens"},
	Flush:         {atNode, nil, "the state machine writes its state to disk"},
	SendSnapshot:  {onLink, nil, "the first server sends its state to the second, in a single message"},
	Log:           {atNode, []field[Action]{fieldCount("term")}, "the server restarts in this term, with a log whose entries have the given terms: `n1 term=3 terms=1,1,3`"},
	Next:          {anywhere, nil, "override a default: see the next table"},
}

var worldFields = []field[Scenario]{
	numberField("nodes", isNumber, func(s *Scenario) *int { return &s.nodes }),
	numberField("max-nodes", isNumber, func(s *Scenario) *int { return &s.Servers }),
	numberField("ticks", isNumber, func(s *Scenario) *int { return &s.Ticks }),
	numberField("clients", isNumber, func(s *Scenario) *int { return &s.clients }),
	numberField("keys", isNumber, func(s *Scenario) *int { return &s.keys }),
	numberField("settle", isTime, func(s *Scenario) *Time { return &s.Settle }),
	flagField("by-hand", func(s *Scenario) *bool { return &s.ByHand }),
	numberField("stage", isNumber, func(s *Scenario) *int { return &s.stage }),
}

func coreFields() []field[raft.Config] {
	fields := []field[raft.Config]{
		numberField("election-ticks", isNumber, func(c *raft.Config) *int { return &c.ElectionTicks }),
		numberField("heartbeat-ticks", isNumber, func(c *raft.Config) *int { return &c.HeartbeatTicks }),
	}
	fields = append(fields, flagField("send-at-once", func(c *raft.Config) *bool { return &c.SendAtOnce }))
	for i, l := range coreLimits(new(raft.Config)) {
		fields = append(fields, numberField(l.name, isNumber, func(c *raft.Config) *int { return coreLimits(c)[i].value }))
	}
	return fields
}

// String returns the text of a scenario: see [ParseScenario].
func (s Scenario) String() string {
	var b strings.Builder
	b.WriteString(strings.Join(append([]string{scenarioMagic + "\nworld"}, assigned(worldFields, &s)...), " "))
	b.WriteString(strings.Join(append([]string{"\ncore"}, assigned(coreFields(), &s.Core)...), " ") + "\n")
	for _, a := range s.Actions {
		b.WriteString(a.String() + "\n")
	}
	if s.Ending != nil {
		fmt.Fprintf(&b, "end %s\n", s.Ending)
	}
	return b.String()
}

// String returns an action as a line of a scenario.
func (a Action) String() string {
	words := []string{a.at.String(), string(a.Verb)}
	if a.Verb == Next {
		if a.skip > 0 {
			words[1] += "+" + strconv.Itoa(a.skip)
		}
		return strings.Join(append(words, a.override()...), " ")
	}
	form := forms[a.Verb]
	switch {
	case form.location == atNode:
		words = append(words, a.node.String())
	case form.location == onLink, form.location == someLinks && (a.node != raft.None || a.peer != raft.None):
		words = append(words, Link{a.node, a.peer}.String())
	}
	for _, l := range a.links {
		words = append(words, l.String())
	}
	if a.kind != noMessage && int(a.kind) < len(messageKinds) {
		words = append(words, messageKinds[a.kind])
	}
	words = append(words, assigned(form.fields, &a)...)
	if a.text != "" {
		words = append(words, a.Verb.text()+"="+a.text)
	}
	if c := a.change; c != nil {
		words = append(words, c.words()...)
	}
	return strings.Join(words, " ")
}

// Line returns an action as a line for [Hand.Do], without its time.
func (a Action) Line() string {
	_, line, _ := strings.Cut(a.String(), " ")
	return line
}

// override formats the location, the point and the value of an override.
func (a Action) override() []string {
	if int(a.point) >= len(choicePoints) || int(a.kind) >= len(messageKinds) {
		return []string{"?"}
	}
	p := choicePoints[a.point]
	var words []string
	switch p.location {
	case atNode:
		words = append(words, a.node.String())
	case onLink:
		words = append(words, Link{a.node, a.peer}.String(), messageKinds[a.kind])
	}
	words = append(words, p.name)
	if p.unit != isFlag {
		words = append(words, p.unit.format(a.value))
	}
	return words
}

func (l Link) String() string {
	end := func(id raft.NodeID) string {
		if id == raft.None {
			return ""
		}
		return id.String()
	}
	return end(l.From) + ">" + end(l.To)
}

func (c *memberChange) words() []string {
	var words, set, remove []string
	for _, s := range c.set {
		word := s.id.String()
		if s.disk > 0 {
			word += "#" + strconv.Itoa(s.disk)
		}
		if s.voter {
			word += ":voter"
		}
		set = append(set, word)
	}
	for _, id := range c.remove {
		remove = append(remove, id.String())
	}
	if set != nil {
		words = append(words, "set="+strings.Join(set, ","))
	}
	if remove != nil {
		words = append(words, "remove="+strings.Join(remove, ","))
	}
	if c.baseIndex > 0 {
		words = append(words, fmt.Sprintf("base-index=%d", c.baseIndex))
	}
	return words
}

// assign formats a field.
func (u unit) assign(name string, v int64) string {
	if u == isFlag {
		return name
	}
	return name + "=" + u.format(v)
}

// format formats a value according to its unit.
func (u unit) format(v int64) string {
	switch u {
	case isTime:
		return Time(v).String()
	case isServer:
		return raft.NodeID(v).String()
	}
	return strconv.FormatInt(v, 10)
}
