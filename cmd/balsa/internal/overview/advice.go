package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"balsa/api/wire"
	"balsa/cmd/internal/english"
	"balsa/cmd/internal/shell"
	"balsa/gossip/autopilot"
)

// command returns a command that sends a request to the node that makes the overview: unlike the
// default endpoints, that one certainly belongs to the cluster.
func (c *cluster) command(words ...string) string {
	return shell.Command(append(append([]string{"balsa"}, words...), "--endpoints", addresses(c.self))...)
}

// askOthers is the advice for a node that does not know how the cluster is.
func (c *cluster) askOthers() wire.Advice {
	others := only(c.askedMembers(), func(n *node) bool { return !n.isStopped() })
	if len(others) == 0 {
		others = c.askedMembers()
	}
	return wire.Advice{
		Title:   "Ask " + cmp.Or(or(others), "another node"),
		Text:    fmt.Sprintf("If %s responds, the cluster may be working.", verb(others, "it", "one of them")),
		Command: shell.Command("balsa", "status", "--endpoints", addresses(others...)),
	}
}

// These stand for addresses that the operator must fill in. Raft's configuration has only RPC addresses,
// and gossip does not know the others of a node that has been away since this one started.
const (
	unknownAPI    = "API_ADDRESS"
	unknownGossip = "GOSSIP_ADDRESS"
)

// seed returns the gossip address of a node, for --seed-gossip-addrs.
func seed(n *node) string { return cmp.Or(n.GossipAddr, unknownGossip) }

// addresses returns the API addresses of nodes, for --endpoints.
func addresses(nodes ...*node) string {
	var all []string
	for _, n := range nodes {
		if n.APIAddr != "" {
			all = append(all, n.APIAddr)
		}
	}
	return cmp.Or(strings.Join(all, ","), unknownAPI)
}

// startVoters returns the steps to get a majority back, without the last resort. The number of
// failed voters that must work again is missing.
func (c *cluster) startVoters(failed []*node, missing int) []wire.Advice {
	var down, noConnection []*node
	var steps []wire.Advice
	for _, n := range failed {
		switch {
		case n.condition != unreachable, n.Restored, n.failure == Rejected && n.successor == nil:
			steps = append(steps, c.repair(n)...)
			continue
		case !n.isStopped():
			noConnection = append(noConnection, n)
		}
		down = append(down, n)
	}
	if len(down) == 0 {
		return steps
	}
	title, text := "Start "+choose(missing, down), "The cluster then elects a leader by itself."
	if slices.ContainsFunc(down, hasSuccessor) {
		title += " with the old data directory"
		text = mountedLate + " " + text
	}
	if missing == 1 && len(down) > 1 {
		title += ". One is enough"
	}
	first := []wire.Advice{{Title: title, Text: text}}
	if len(noConnection) > 0 {
		first = append(first, checkNetwork(c.self, noConnection))
	}
	return append(first, steps...)
}

// checkConnections returns the steps for a node that cannot connect to others. If a connection is
// refused, the network works.
func checkConnections(from *node, to []*node) []wire.Advice {
	var refusals map[uint64]Refusal
	if from.responds {
		refusals = from.report.Refusals
	}
	var steps []wire.Advice
	var silent []*node
	for _, n := range to {
		refusal, refused := refusals[n.ID]
		if !refused {
			silent = append(silent, n)
			continue
		}
		cause := "settings"
		if refusal.Certificate {
			cause = "certificates"
		}
		steps = append(steps, wire.Advice{
			Title: fmt.Sprintf("Check the %s of %s and %s", cause, name(from.ID), name(n.ID)),
			Text:  Sentence(fmt.Sprintf("%s reports: %s", name(from.ID), refusal.Message)),
		})
	}
	if len(silent) > 0 {
		steps = append(steps, checkNetwork(from, silent))
	}
	return steps
}

func checkNetwork(from *node, to []*node) wire.Advice {
	var addresses []string
	for _, n := range to {
		addresses = append(addresses, n.RPCAddr)
	}
	title := "Check the network"
	if slices.ContainsFunc(to, func(n *node) bool { return !n.responds }) {
		title = fmt.Sprintf("If %s running, check the network", verb(to, name(to[0].ID)+" is", "they are"))
	}
	return wire.Advice{
		Title: title,
		Text:  Sentence(fmt.Sprintf("%s gets no answer from %s. A firewall or a wrong MTU can cause that", name(from.ID), join(addresses, "or"))),
	}
}

// recoverCluster returns the last resort. It discards all writes that the chosen node lacks, so
// it chooses the one with the most recent log, apart from those that would be lost. If no voter
// has failed, all of them have lost the end of the log.
func (c *cluster) recoverCluster(failed []*node, missing int) []wire.Advice {
	var best *node
	var others []*node
	for _, n := range c.nodes {
		switch {
		case n.skipped && n.isRunning(): // its log is unknown, but it must stop and rejoin, too
		case n.Restored: // init starts no cluster beside it
		case !n.responds || !n.isMember() || n.report.LastIndex == 0:
			continue
		case slices.Contains(failed, n):
		case best == nil:
			best = n
			continue
		case n.report.isAheadOf(best.report):
			best, n = n, best
		}
		others = append(others, n)
	}
	if best == nil {
		return nil
	}
	title := "Continue without the lost entries, unless you have a copy of the whole data directory"
	switch {
	case missing > 1 && missing < len(failed):
		title = fmt.Sprintf("Last resort, if fewer than %s of %s can ever start again", number(missing), and(failed))
	case slices.ContainsFunc(failed, hasSuccessor):
		title = fmt.Sprintf("Last resort, if the data of %s is permanently lost", and(failed))
	case len(failed) > 0:
		title = fmt.Sprintf("Last resort, if %s permanently lost", and(failed)+" "+verb(failed, "is", "are"))
	}
	text := fmt.Sprintf("This discards every write that %s has not received: all after entry %s of term %d. First stop %s. "+
		"The command cannot be undone, so copy the data directory. After the command, start %[1]s again",
		name(best.ID), digits(best.report.LastIndex), best.report.lastTerm(), and(append([]*node{best}, others...)))
	if len(others) > 0 {
		text += fmt.Sprintf(". Then %s", rejoin(and(others), len(others), best))
	}
	text += thenInit(best)
	replaced := only(failed, func(n *node) bool { return hasSuccessor(n) && !n.successor.Restored })
	if len(replaced) > 0 {
		text += fmt.Sprintf(". The new %s then %s", and(replaced), verb(replaced, "joins by itself", "join by themselves"))
	}
	if len(failed) > 0 {
		text += fmt.Sprintf(". Never start %s with the old data again, because the old cluster could continue beside the new one. "+
			"But keep that data if it still exists: it may be the only copy of the latest writes", or(failed))
	}
	return []wire.Advice{{
		Title: title, Text: Sentence(text),
		Command: shell.Command("balsa", "recover", "--id", fmt.Sprint(best.ID), "--data-dir", best.report.DataDir, "--i-know-data-may-be-lost"),
	}}
}

// thenInit returns the last sentence of the steps that restore or recover a cluster on one node.
func thenInit(n *node) string {
	return ". Finally, run " + shell.Command("balsa", "init", fmt.Sprint(n.ID), "--endpoints", addresses(n))
}

// rejoin tells how n nodes join a cluster as new ones. It avoids "an empty directory", which an
// operator might get by deleting the only copy of some writes.
func rejoin(who string, n int, member *node) string {
	if n == 1 {
		return fmt.Sprintf("set the data directory of %s aside by renaming it, and start that node with --seed-gossip-addrs %s", who, seed(member))
	}
	return fmt.Sprintf("set the data directories of %s aside by renaming them, and start those nodes with --seed-gossip-addrs %s", who, seed(member))
}

func (r *Report) lastTerm() uint64 {
	if len(r.Terms) == 0 {
		return 0
	}
	return r.Terms[len(r.Terms)-1].Term
}

// isAheadOf compares two logs in the same way as Raft does in an election.
func (r *Report) isAheadOf(other *Report) bool {
	return r.lastTerm() > other.lastTerm() || r.lastTerm() == other.lastTerm() && r.LastIndex > other.LastIndex
}

// repair returns the steps for a member that is not healthy. If it is lost, another node must
// take its place.
func (c *cluster) repair(n *node) []wire.Advice {
	who := name(n.ID)
	switch n.condition {
	case unreachable:
		return c.restart(n)
	case diskStalled:
		steps := []wire.Advice{{
			Title: "Check the disk of " + who,
			Text:  Sentence(fmt.Sprintf("its data is in %s. If the disk works again, the node continues by itself", n.report.DataDir)),
		}}
		if c.canChange() {
			steps = append(steps, c.replace(n, "if its disk is broken"))
		}
		return steps
	case diverged:
		return c.replaceDiverged(n)
	case separated:
		return checkConnections(c.leader, []*node{n})
	case full:
		if strings.Contains(n.report.Full, "quota") { // nodes report the reason only as text
			return []wire.Advice{{
				Title: fmt.Sprintf("Restart %s with a higher --storage-quota", who),
				Text:  "Give all nodes the same quota, and restart one at a time.",
			}}
		}
		return []wire.Advice{{Title: "Free space on the disk of " + who, Text: Sentence("its data is in " + n.report.DataDir)}}
	case recovering:
		text := "It receives the lost entries from the leader. Then check its disk."
		if c.leader == nil {
			text = "It votes only for nodes that have the lost entries. Then check its disk."
		}
		return []wire.Advice{{Title: fmt.Sprintf("Keep the other nodes running until %s has recovered", who), Text: text}}
	}
	return nil // it is catching up and needs no help
}

// restart returns the steps for a member that does not respond.
func (c *cluster) restart(n *node) []wire.Advice {
	switch {
	case n.Restored: // see besideRestored
		return nil
	case n.successor != nil && n.successor.Restored:
		return []wire.Advice{startWithOldData(n)}
	case n.successor != nil && c.canChange():
		return []wire.Advice{startWithOldData(n), c.replaceDisk(n.ID, addresses(c.self))}
	case n.successor != nil:
		return []wire.Advice{startWithOldData(n)}
	}
	title, text := fmt.Sprintf("Start %s again", name(n.ID)), ""
	switch n.failure {
	case Refused:
		text = fmt.Sprintf("no process listens at %s", n.RPCAddr)
	case Rejected: // its process runs, so it does not help to start or remove the node
		return []wire.Advice{{Title: "Check the process at " + n.RPCAddr, Text: Sentence(n.refusal)}}
	case Silent:
		title = fmt.Sprintf("Restart %s, or check the network", name(n.ID))
		text = fmt.Sprintf("its process accepts connections at %s, but does not answer. It may be suspended, "+
			"or the network may drop large packets because of a wrong MTU", n.RPCAddr)
	default:
		text = fmt.Sprintf("there is no connection to %s. Check the machine, the network and the firewall", n.RPCAddr)
	}
	steps := []wire.Advice{{Title: title, Text: Sentence(text)}}
	if c.canChange() {
		steps = append(steps, c.replace(n, "if it is permanently lost"))
	}
	return steps
}

// replace is the advice to remove a member, so that another node can take its place. A learner
// does not replace a dead voter before that, because the autopilot prefers an odd number of
// voters.
func (c *cluster) replace(n *node, when string) wire.Advice {
	a := wire.Advice{
		Title:   fmt.Sprintf("Remove %s, %s", name(n.ID), when),
		Command: c.command("remove", fmt.Sprint(n.ID)),
	}
	spares := c.filter(func(l *node) bool { return c.promotes(l) && l.isMember() && !l.votes() && canReplace(l) })
	if len(spares) == 0 {
		spares = c.filter(func(l *node) bool { return l.isMember() && !l.votes() && canReplace(l) })
	}
	slices.SortStableFunc(spares, func(a, b *node) int { return cmp.Compare(a.condition, b.condition) })
	switch voters := len(c.voters()); {
	case !n.votes():
		a.Text = "It does not vote, so this changes nothing else."
	case voters%2 == 0:
		a.Text = fmt.Sprintf("The other %s voters then tolerate %s.", number(voters-1), count((voters-2)/2, "failure"))
	case c.exceedsMaxVoters(voters):
		a.Text = fmt.Sprintf("Then add a node, or choose a learner, and give it a vote with balsa promote. "+
			"The autopilot does not, because it stops at --max-voters %d.", c.leader.report.MaxVoters)
	case len(spares) == 0:
		a.Text = fmt.Sprintf("Then start a node with a new data directory and --seed-gossip-addrs %s. It becomes a voter by itself.", seed(c.self))
	case !c.promotes(spares[0]):
		a.Text = Sentence(fmt.Sprintf("then promote %s to voter", name(spares[0].ID)))
	case spares[0].condition != healthy:
		a.Text = Sentence(fmt.Sprintf("wait until %s has caught up. After the removal it becomes a voter", name(spares[0].ID)))
	default:
		a.Text = Sentence(fmt.Sprintf("%s then becomes a voter in its place", name(spares[0].ID)))
	}
	return a
}

// exceedsMaxVoters reports whether the leader's autopilot stops before there are that many voters.
func (c *cluster) exceedsMaxVoters(voters int) bool {
	r := c.leader.report
	return r != nil && r.Autopilot && r.MaxVoters != 0 && voters > r.MaxVoters
}

// canReplace reports whether a learner can take the place of a voter, now or later.
func canReplace(learner *node) bool {
	return learner.condition != unreachable && learner.condition != diverged
}

// promotes reports whether the leader promotes the learner when it is needed.
func (c *cluster) promotes(learner *node) bool {
	return c.leader != nil && c.leader.report != nil && c.leader.report.Autopilot && !learner.StayLearner
}

// awaitingVotes returns the live learners of which the leader promotes at least one, once it has caught up.
func (c *cluster) awaitingVotes() []*node {
	if c.leader == nil || c.leader.report == nil {
		return nil
	}
	live := c.filter(func(n *node) bool { return n.isMember() && !n.votes() && canReplace(n) })
	maxVoters := cmp.Or(c.leader.report.MaxVoters, autopilot.DefaultMaxVoters)
	needed := autopilot.Promotions(len(c.voters()), len(only(live, c.promotes)), maxVoters) > 0
	return only(live, func(n *node) bool {
		return needed && c.promotes(n) || slices.Contains(c.leader.report.Promotions, n.ID)
	})
}

// addVoters returns the advice for a small cluster in which a failure stops writes although all
// voters are healthy.
func (c *cluster) addVoters(voters []*node) []wire.Advice {
	if len(voters) > 2 {
		return nil
	}
	learners := c.filter(func(n *node) bool { return n.isMember() && !n.votes() })
	for _, n := range learners {
		if n.condition == healthy && !c.promotes(n) {
			return []wire.Advice{{
				Title:   fmt.Sprintf("Promote %s to voter", name(n.ID)),
				Text:    "With three voters, the cluster tolerates one failure.",
				Command: c.command("promote", fmt.Sprint(n.ID)),
			}}
		}
	}
	joining := c.filter(func(n *node) bool {
		return !n.isMember() && n.Status == wire.StatusAlive && !strings.HasPrefix(n.Note, rejectedPrefix) && c.promotes(n)
	})
	more := 3 - len(voters) - len(learners) - len(joining)
	if more <= 0 {
		return nil // they become voters by themselves
	}
	if c.LoopbackProblem != "" {
		return []wire.Advice{{Title: "Before you add nodes, change the addresses of " + name(c.self.ID), Text: Sentence(c.LoopbackProblem)}}
	}
	them := "each"
	if more == 1 {
		them = "it"
	}
	return []wire.Advice{{
		Title: fmt.Sprintf("Start %s more %s", number(more), english.Plural(more, "node")),
		Text: fmt.Sprintf("With three voters, the cluster tolerates one failure. Start %s with a new data directory and --seed-gossip-addrs %s.",
			them, seed(c.self)),
	}}
}

// separate returns the advice if another cluster has the same name. A node on loopback that has lost
// its data creates a new cluster if it has no seeds. Only there may data be set aside.
func (c *cluster) separate(others []string) []wire.Advice {
	steps := []wire.Advice{{
		Title: "If the other cluster was created by mistake, run balsa status on its node",
		Text:  "It shows how that node joins this cluster. If you need both clusters, give each its own --cluster-name.",
	}}
	if len(c.askedMembers()) > 0 {
		return steps
	}
	who := name(c.self.ID)
	return append([]wire.Advice{{
		Title: fmt.Sprintf("If %s has created this cluster by mistake, stop it, and start it with its old data", who),
		Text: fmt.Sprintf("If that is lost, rename the data directory of this cluster, %s on %s, and start the node with --seed-gossip-addrs %s. "+
			"Writes to this cluster then remain only in the renamed directory.", c.Self.DataDir, who, strings.Join(others, ",")),
	}}, steps...)
}

const mountedLate = "If a volume was not mounted when its node started, mount it and restart the node."

// startWithOldData is the first step for a node that has returned with an empty data directory.
func startWithOldData(n *node) wire.Advice {
	return wire.Advice{
		Title: fmt.Sprintf("Start %s with the old data directory", name(n.ID)),
		Text:  "It has returned with another one, so it cannot vote. " + mountedLate,
	}
}

// replaceDisk is the advice if a node has returned with an empty data directory. The cluster does
// not add it as long as the node with the old one is a member.
func (c *cluster) replaceDisk(id uint64, endpoints string) wire.Advice {
	return wire.Advice{
		Title:   fmt.Sprintf("Remove the old %s, if its data is lost", name(id)),
		Text:    "The new one then joins by itself.",
		Command: shell.Command("balsa", "remove", fmt.Sprint(id), "--endpoints", endpoints),
	}
}
