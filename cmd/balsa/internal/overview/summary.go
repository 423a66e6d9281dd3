package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"balsa/api/wire"
	"balsa/cmd/internal/english"
	"balsa/cmd/internal/shell"
)

// Build returns the overview of the cluster that results from the input.
func Build(in Input) wire.Overview {
	c := newCluster(in)
	conclusion := c.withRestoredAdvice(c.withReadiness(c.conclude()))
	conclusion = c.withClientsAdvice(c.withReloadAdvice(c.withTTLAdvice(c.withTimeoutAdvice(conclusion))))
	o := wire.Overview{
		NodeID: in.Self.NodeID, ClusterID: in.Self.ClusterID, ClusterName: in.Self.ClusterName,
		Severity: conclusion.severity, Heading: conclusion.heading, Text: sentences(conclusion.reasons),
		Facts: list(c.facts(conclusion)), Advice: list(conclusion.advice), Changes: list(c.changes()), Events: list(c.events()),
		Term: c.source.Term, Voters: list(c.source.Voters), Learners: list(c.source.Learners),
		ConfigurationIndex: c.source.ConfigurationIndex, StateVersion: c.stateVersion(), Change: c.source.Change, TransferTo: c.source.TransferTo,
		Members: c.members(), View: c.view(),
	}
	if c.leader != nil {
		o.LeaderID, o.FailuresTolerated = c.leader.ID, c.tolerated()
	}
	return o
}

// list replaces nil, which JSON would encode as null, by an empty list.
func list[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}

// conclusion answers the questions of an operator: do writes work, why not, and what to do?
type conclusion struct {
	severity, heading string
	reasons           []string // phrases
	advice            []wire.Advice
	// writes is the state of writes in a few words, and since is when they began to fail.
	writes string
	since  int64
	// needed names the voters that must be back before writes work.
	needed string
}

// needsAttention adds reasons for an operator to act.
func (r conclusion) needsAttention(reasons ...string) conclusion {
	if r.severity != wire.SeverityOutage {
		r.severity = wire.SeverityAttention
	}
	r.reasons = append(r.reasons, reasons...)
	return r
}

// writesWork is the value of conclusion.writes if writes work.
const writesWork = "working"

func (c *cluster) conclude() conclusion {
	switch {
	case c.Removed != "":
		return c.wasRemoved()
	case len(c.Self.Voters) == 0:
		return c.isOutside()
	case slices.ContainsFunc(c.nodes, missesFiles):
		return c.filesMissing()
	case c.leader == nil && c.isCutOff():
		return c.cutOff()
	case c.leader == nil && c.spare(canVote) < 0:
		return c.noMajority(canVote)
	case c.leader == nil:
		return c.noLeader()
	case c.leader.condition == diskStalled:
		return c.leaderStalled()
	case c.spare(canStore) < 0:
		return c.noMajority(canStore)
	case c.spare(hasRoom) < 0:
		return c.noRoom()
	}
	return c.works()
}

// wasRemoved concludes for a node that the cluster has removed.
func (c *cluster) wasRemoved() conclusion {
	return conclusion{
		severity: wire.SeverityOutage,
		heading:  Sentence(name(c.self.ID) + " was removed from the cluster"),
		reasons:  []string{"it stops", c.Removed},
		advice:   []wire.Advice{c.askOthers()},
	}
}

// isOutside concludes for a node that is starting or waits to join a cluster.
func (c *cluster) isOutside() conclusion {
	r := conclusion{
		severity: wire.SeverityOutage,
		heading:  Sentence(name(c.self.ID) + " does not belong to a cluster yet"),
		reasons:  []string{c.Self.Message},
	}
	if c.Self.ClusterID != "" {
		r.heading, r.reasons = Sentence(name(c.self.ID)+" is starting"), []string{"it opens its data and then rejoins its cluster"}
	}
	switch {
	case c.Self.NothingToRescue:
		r.advice = []wire.Advice{restartEmpty(c.self)}
	case c.Self.ReplacesMember:
		r.advice = []wire.Advice{startWithOldData(c.self), c.replaceDisk(c.self.ID, addresses(c.others()...)), {
			Title: "If the removal fails, ask a node that still has its data",
			Text:  "A removal needs a majority of the voters. Give balsa status only that node's API address, and follow its advice.",
		}}
	}
	return r
}

// isCutOff reports whether this node is the only one that responds, and the others may be
// running.
func (c *cluster) isCutOff() bool {
	others := c.askedMembers()
	return len(others) > 0 &&
		!slices.ContainsFunc(others, func(n *node) bool { return n.responds }) &&
		slices.ContainsFunc(others, func(n *node) bool { return !n.isStopped() })
}

// cutOff concludes for a node that no other node answers. Perhaps it is the only one that runs,
// perhaps the others form a working cluster.
func (c *cluster) cutOff() conclusion {
	r := conclusion{
		severity: wire.SeverityOutage,
		heading:  fmt.Sprintf("Writes through %s fail: it cannot reach %s.", name(c.self.ID), or(c.askedMembers())),
		reasons:  []string{"the cluster may work without it"},
		writes:   "failing through " + name(c.self.ID),
		since:    c.leaderLostAt(),
		advice:   []wire.Advice{c.askOthers()},
	}
	if c.self.condition != healthy {
		r.reasons = append(r.reasons, c.describe(c.self))
	}
	if failed := c.filter(func(n *node) bool { return n.votes() && !canVote(n) }); c.spare(canVote) < 0 {
		missing := c.missing(failed, canVote)
		r.needed = choose(missing, failed)
		r.advice = append(r.advice, c.startVoters(failed, missing)...)
		r.advice = append(r.advice, c.recoverCluster(failed, missing)...)
	}
	return r
}

// noMajority concludes if too few voters work to elect a leader or to store a write.
func (c *cluster) noMajority(works func(*node) bool) conclusion {
	voters := c.voters()
	failed := c.filter(func(n *node) bool { return n.votes() && !works(n) })
	r := conclusion{severity: wire.SeverityOutage, writes: "failing"}
	state := "unreachable"
	if slices.ContainsFunc(failed, func(n *node) bool { return n.condition != unreachable }) {
		state = "not working"
		for _, n := range failed {
			r.reasons = append(r.reasons, c.describe(n))
		}
	}
	if replaced := only(failed, hasSuccessor); len(replaced) > 0 {
		r.reasons = append(r.reasons, and(replaced)+" "+verb(replaced, "has returned with another data directory, so it", "have returned with other data directories, so they")+" cannot vote")
	}
	for _, n := range c.recoveringVoters() {
		r.reasons = append(r.reasons, c.describe(n), "until then, it votes only for nodes that have these entries")
	}
	if r.since = c.leaderLostAt(); c.leader != nil {
		r.since = slices.MaxFunc(failed, func(a, b *node) int { return cmp.Compare(a.since, b.since) }).since
	}
	r.heading = fmt.Sprintf("Writes fail: %s of %s voters %s %s.", number(len(failed)), number(len(voters)), verb(failed, "is", "are"), state)
	if len(voters) == 1 {
		r.heading = fmt.Sprintf("Writes fail: the only voter is %s.", state)
	}
	switch {
	case c.source.Change != nil:
		r.reasons = append(r.reasons, c.changes()...)
	case len(voters) > 1:
		r.reasons = append(r.reasons, fmt.Sprintf("%s voters are needed for a majority", number(len(voters)/2+1)))
	}
	missing := c.missing(failed, works)
	r.needed = "balsa recover"
	repairable := only(failed, func(n *node) bool { return n.condition != diverged && !n.Restored })
	if missing <= len(repairable) {
		r.needed = choose(missing, repairable)
		r.reasons = append(r.reasons, fmt.Sprintf("as soon as %s %s back, the cluster recovers by itself", r.needed, verb(failed[:missing], "is", "are")))
	}
	r.advice = append(c.startVoters(failed, missing), c.recoverCluster(failed, missing)...)
	return r
}

// choose names n of the nodes, as in "node 2 or node 3" and "two of node 2, node 3 and node 4".
func choose(n int, nodes []*node) string {
	switch {
	case n >= len(nodes):
		return and(nodes)
	case n == 1:
		return or(nodes)
	}
	return fmt.Sprintf("%s of %s", number(n), and(nodes))
}

// missing returns how many of the failed voters must work again. While the voters change, or if
// one has lost log entries, that depends on which ones, and all of them are certainly enough.
func (c *cluster) missing(failed []*node, works func(*node) bool) int {
	if c.source.Change != nil || len(c.recoveringVoters()) > 0 {
		return len(failed)
	}
	return -c.spare(works)
}

// recoveringVoters returns the voters whose disks have lost log entries, if no leader resends them.
func (c *cluster) recoveringVoters() []*node {
	return c.filter(func(n *node) bool { return c.leader == nil && n.votes() && n.condition == recovering })
}

// noLeader concludes if there is no leader although a majority of the voters responds.
func (c *cluster) noLeader() conclusion {
	lost := c.leaderLostAt()
	if lost != 0 && c.now-lost < c.electionTime().Milliseconds() {
		return conclusion{
			severity: wire.SeverityAttention,
			heading:  "Writes wait: the voters are electing a leader.",
			reasons:  []string{"this usually takes less than a second"},
			writes:   "waiting",
		}
	}
	r := conclusion{severity: wire.SeverityOutage, heading: "Writes fail: the voters cannot elect a leader.", writes: "failing", since: lost}
	waiting := c.filter(func(n *node) bool { return n.votes() && n.responds && n.report.ClusterID == "" })
	if c.Self.LastIndex == 1 && len(waiting) > 0 {
		r.reasons = []string{"the cluster is incomplete: balsa init has not reached " + and(waiting)}
		command := []string{"balsa", "init"}
		for _, n := range c.voters() {
			command = append(command, fmt.Sprint(n.ID))
		}
		r.advice = []wire.Advice{{
			Title:   "Repeat balsa init, if it was interrupted",
			Text:    "It completes this cluster.",
			Command: shell.Command(append(command, "--endpoints", addresses(c.self))...),
		}}
		return r
	}
	if len(c.recoveringVoters()) == len(c.voters()) {
		r.reasons = []string{"every voter has lost the end of its log, so none can lead and send the missing entries to the others"}
		if len(c.voters()) == 1 {
			r.reasons = []string{"the disk of the only voter has lost the end of the log, and there is no other voter to send it again"}
		}
		r.advice = c.recoverCluster(nil, 0)
		return r
	}
	for _, n := range c.voters() {
		if n.condition != healthy {
			r.reasons = append(r.reasons, c.describe(n))
			r.advice = append(r.advice, c.repair(n)...)
		}
	}
	blocked, unblock := c.blockedVoters()
	r.reasons, r.advice = append(r.reasons, blocked...), append(r.advice, unblock...)
	if len(r.reasons) == 0 {
		r.reasons = []string{"the nodes do not report a reason: see their logs"}
	}
	return r
}

// leaderStalled concludes if the disk of the leader is stalled. If another voter could lead, the
// leader would have transferred leadership.
func (c *cluster) leaderStalled() conclusion {
	return conclusion{
		severity: wire.SeverityOutage,
		heading:  fmt.Sprintf("Writes wait for the disk of %s, the leader.", name(c.leader.ID)),
		reasons:  []string{c.describe(c.leader), "no other voter can take over"},
		advice:   c.repair(c.leader),
		writes:   "waiting",
		since:    c.leader.since,
	}
}

// noRoom concludes if too few voters have room for more data.
func (c *cluster) noRoom() conclusion {
	r := conclusion{
		severity: wire.SeverityOutage, heading: "The cluster is full. It accepts only deletions.",
		writes: "only deletions",
	}
	down := c.filter(func(n *node) bool { return n.isMember() && n.condition == unreachable })
	for _, n := range c.nodes {
		if n.votes() && !hasRoom(n) || slices.Contains(down, n) {
			r.reasons = append(r.reasons, c.describe(n))
			r.advice = append(r.advice, c.repair(n)...)
		}
	}
	if len(down) > 0 {
		r.reasons = append(r.reasons, fmt.Sprintf("the other nodes may keep log entries for %s, until you start or remove %s", and(down), verb(down, "it", "them")))
	}
	r.advice = append([]wire.Advice{{
		Title:   "Delete keys that are no longer needed",
		Text:    "The nodes free their space within a few seconds, and then accept all writes again.",
		Command: c.command("del", "--prefix", "PREFIX"),
	}}, r.advice...)
	return r
}

// works concludes for a cluster that accepts writes.
func (c *cluster) works() conclusion {
	voters := c.voters()
	weak := c.filter(func(n *node) bool { return n.votes() && n.condition != healthy })
	tolerated := c.tolerated()
	blocked, unblock := c.blockedVoters()
	r := conclusion{severity: wire.SeverityOK, writes: writesWork}
	switch {
	case len(voters) == 1:
		r.heading = "Writes work. No failure is tolerated."
	case tolerated > 0 && len(weak) > 0:
		r.heading = fmt.Sprintf("Writes work. The cluster tolerates %s more %s.", number(tolerated), english.Plural(tolerated, "failure"))
	case tolerated > 0:
		r.heading = fmt.Sprintf("Writes work. The cluster tolerates %s.", count(tolerated, "failure"))
	case len(blocked) > 0:
		r.heading = "Writes work. If a voter fails, they may stop."
	case len(weak) == 0:
		r.heading = fmt.Sprintf("Writes work. If one of the %s voters fails, they stop.", number(len(voters)))
	case !slices.ContainsFunc(weak, func(n *node) bool { return !n.isCatchingUp() }):
		r.heading = fmt.Sprintf("Writes work. No failure is tolerated until %s caught up.", and(weak)+" "+verb(weak, "has", "have"))
	default:
		r.heading = "Writes work. If another voter fails, they stop."
	}
	if len(blocked) > 0 {
		r.severity, r.reasons, r.advice = wire.SeverityAttention, blocked, unblock
	} else if len(weak) == 0 {
		r.reasons = c.praise(voters)
	}
	r.reasons = append(r.reasons, c.changes()...)
	awaiting := c.awaitingVotes()
	for _, n := range c.nodes {
		switch {
		case n.condition == healthy && slices.Contains(awaiting, n):
			r.reasons = append(r.reasons, name(n.ID)+" becomes a voter soon")
		case !n.isMember() && n.Status == wire.StatusAlive && !n.Restored:
			text, rejected := c.describeNonMember(n)
			r.reasons = append(r.reasons, text)
			if rejected {
				r.severity = wire.SeverityAttention
			}
		case n.isMember() && n.condition != healthy:
			r.reasons = append(r.reasons, c.describe(n))
			r.advice = append(r.advice, c.repair(n)...)
			if n.votes() || !n.isCatchingUp() {
				r.severity = wire.SeverityAttention
			}
		case n.isMember() && !n.responds && n.failure == Rejected: // for example, its certificate has expired
			r.severity = wire.SeverityAttention
			r.reasons = append(r.reasons, fmt.Sprintf("%s works over its open connections, "+
				"but %s cannot open a new one: %s", name(n.ID), name(c.self.ID), n.refusal))
		}
	}
	if reason, upgrade := c.heldBack(); reason != "" { // not a reason for a warning: it is normal during an upgrade
		r.reasons, r.advice = append(r.reasons, reason), append(r.advice, upgrade...)
	}
	for _, conflict := range c.conflicts() {
		r.severity = wire.SeverityAttention
		r.reasons = append(r.reasons, conflict)
	}
	if others := c.otherCluster(); len(others) > 0 {
		r.severity = wire.SeverityAttention
		r.reasons = append(r.reasons, "gossip shows another cluster with the same name, at "+join(others, "and"))
		r.advice = append(r.advice, c.separate(others)...)
		return r // a new node could join either cluster
	}
	r.advice = append(r.advice, c.addVoters(voters)...)
	return r
}

// praise describes voters that are all healthy.
func (c *cluster) praise(voters []*node) []string {
	switch len(voters) {
	case 1:
		return []string{name(c.leader.ID) + " is the only voter"}
	case 2:
		return []string{name(c.leader.ID) + " is the leader", "both voters are up to date"}
	}
	return []string{name(c.leader.ID) + " is the leader", fmt.Sprintf("all %s voters are up to date", number(len(voters)))}
}

// isCatchingUp reports whether the node will be healthy without help.
func (n *node) isCatchingUp() bool {
	return n.condition == behind || n.condition == receiving || n.condition == recovering
}

// describe states the condition of a node.
func (c *cluster) describe(n *node) string {
	who := name(n.ID)
	switch n.condition {
	case unreachable:
		if n.Restored {
			return who + " no longer takes part"
		}
		if n.since == 0 {
			return who + " is unreachable"
		}
		return fmt.Sprintf("%s has been unreachable for %s", who, duration(c.now-n.since))
	case diskStalled:
		return fmt.Sprintf("the disk of %s has not completed a write for %s", who, duration(c.now-n.since))
	case diverged:
		return fmt.Sprintf("the log of %s has diverged from that of the cluster, so it neither serves requests nor votes", who)
	case separated:
		return fmt.Sprintf("%s responds, but the leader has not heard from it for %s", who, duration(c.now-n.since))
	case full:
		return fmt.Sprintf("%s has no room for more data: %s", who, n.report.Full)
	case recovering:
		return fmt.Sprintf("%s is recovering log entries that its disk has lost", who)
	}
	text := who + " is catching up"
	if n.condition == receiving {
		text = who + " is receiving a snapshot"
	}
	if !n.votes() {
		text += " and does not vote yet"
	}
	if percent := n.percent(); percent != nil {
		text += fmt.Sprintf(": %d %%", *percent)
	}
	return text
}

// rejectedPrefix begins the leader's note on a node that it will not add.
const rejectedPrefix = "rejected: "

// describeNonMember states why a node in gossip does not belong to the cluster, according to the
// leader, and whether the leader has rejected it.
func (c *cluster) describeNonMember(n *node) (text string, rejected bool) {
	who := name(n.ID)
	if slices.ContainsFunc(c.nodes, func(m *node) bool { return m.ID == n.ID && m != n }) {
		who = "another " + who
	}
	reason, rejected := strings.CutPrefix(n.Note, rejectedPrefix)
	switch {
	case rejected:
		return fmt.Sprintf("%s cannot join: %s", who, reason), true
	case strings.HasPrefix(reason, "was removed"):
		return who + " " + reason, false
	case reason == "":
		return who + " is not a member yet", false
	case strings.HasPrefix(reason, "is "):
		return fmt.Sprintf("%s is not a member yet: it %s", who, reason), false
	}
	return fmt.Sprintf("%s is not a member yet (%s)", who, reason), false // the note does not begin with a verb
}

// percent returns the progress of a node that is catching up, or nil.
func (n *node) percent() *int {
	switch {
	case n.responds && n.report.Receiving != nil:
		return new(n.report.Receiving.Percent())
	case n.Snapshot != nil:
		return new(n.Snapshot.Percent())
	}
	return n.CaughtUp
}

// changes describes the membership change and the leadership transfer in progress.
func (c *cluster) changes() []string {
	var text []string
	if change := c.source.Change; change != nil {
		phrase := "the membership change to voters " + idList(change.NewVoters) + " waits for a majority"
		switch {
		case change.Joint && change.Committed:
			phrase = fmt.Sprintf("the voters change from %s to %s: one step is left", idList(change.OldVoters), idList(change.NewVoters))
		case change.Joint:
			phrase = fmt.Sprintf("the voters change from %s to %s: this waits for a majority of both", idList(change.OldVoters), idList(change.NewVoters))
		}
		text = append(text, Sentence(phrase))
	}
	if c.source.TransferTo != 0 {
		text = append(text, Sentence("leadership is being transferred to "+name(c.source.TransferTo)))
	}
	return text
}

func idList(ids []uint64) string {
	return join(strings.Fields(strings.Trim(fmt.Sprint(ids), "[]")), "and")
}
