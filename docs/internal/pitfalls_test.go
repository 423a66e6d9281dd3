package docs_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// pitfall is a mistake in other implementations of Raft.
type pitfall struct {
	id    string // a number, optionally followed by a letter
	wrong string // what goes wrong
	where string // public reports of it, or another source
}

// pitfallGroups lists all pitfalls by topic.
var pitfallGroups = []struct {
	title    string
	pitfalls []pitfall
}{
	{"Terms, votes, elections", []pitfall{
		{id: "1", wrong: "A candidate requests votes before its new term and its vote for itself are on disk. It crashes, forgets both, and votes for another candidate in the same term.",
			where: "eliben/raft#26"},
		{id: "1b", wrong: "Replies wait for the disk, but vote requests do not. A candidate wins an election in a term that is not on its disk, crashes, and wins the same term again with a different log.",
			where: "etcd-io/raft with AsyncStorageWrites: MsgVote does not wait for the write of the term"},
		{id: "2", wrong: "The term and the vote are stored in separate writes. A crash between them leaves a new term with an old vote.",
			where: "hashicorp/raft#661, willemt/raft#47"},
		{id: "3", wrong: "A server that steps down within a term clears its vote and can vote again.",
			where: "eliben/raft#27, microsoft/CCF#8094, nats-io/nats-server@bf8ebe7dd"},
		{id: "4", wrong: "A candidate that starts a new term keeps the vote that it granted in the previous one.",
			where: "nats-io/nats-server@f4aca783c"},
		{id: "5", wrong: "The term and the vote are written but not synced, so a power failure loses them.",
			where: "nats-io/nats-server@53c85c2cd"},
		{id: "6", wrong: "A second goroutine handles heartbeats and changes the term while the first is still working. An entry is created in a term in which its creator does not lead.",
			where: "hashicorp/raft#695"},
		{id: "7", wrong: "A server checks the conditions for a vote and releases a lock to flush the log. New entries arrive, and it grants the vote although the conditions no longer hold.",
			where: "braft, as reported in sofastack/sofa-jraft#882"},
		{id: "8", wrong: "Votes are counted per message, so a duplicated vote can elect a leader without a majority.",
			where: "xnnyygn/xraft#27; on purpose, as an exercise for tools, in microsoft/coyote-samples#8"},
		{id: "9", wrong: "Votes and acknowledgements of removed servers still count.",
			where: "nats-io/nats-server@efabcbf87, nats-io/nats-server@f618bca80"},
		{id: "10", wrong: "A reply from an earlier term is treated as one from the current term.",
			where: "eliben/raft#27, nats-io/nats-server@6d8b95029"},
		{id: "11", wrong: "A server has a later term than all others. It ignores their leader and cannot win an election itself, and the leader never learns about the later term.",
			where: "etcd-io/raft and lni/dragonboat reply to prevent this"},
		{id: "12", wrong: "PreVotes block each other. The reply has a term that the sender considers old, or there is no reply, or servers in a later term reject the only candidate with a complete log.",
			where: "etcd-io/etcd#8243, etcd-io/etcd#8501, etcd-io/etcd#8334, databendlabs/openraft#1796, canonical/raft#142"},
		{id: "13", wrong: "A PreVote is stored, counts as a vote, or resets the voter's election timer.",
			where: "a comment in etcd-io/raft: it records only real votes"},
		{id: "14", wrong: "A follower that cannot accept entries, or whose disk is slower than an election timeout, assumes that its leader is dead and campaigns again and again.",
			where: "redpanda-data/redpanda#30817, logcabin/logcabin#200"},
		{id: "15", wrong: "A removed server that does not know about its removal deposes one leader after another. But if voters reject every candidate that is not in their configuration, a voter with an old configuration blocks elections.",
			where: "hashicorp/raft#526"},
		{id: "16", wrong: "A learner rejects a candidate that already has a configuration in which the learner votes, so no candidate can win.",
			where: "etcd-io/etcd#10998"},
		{id: "17", wrong: "Some pairs of servers cannot communicate. A leader that reaches too few servers prevents the one that still hears it from helping to elect a better leader.",
			where: "Cloudflare's outage in November 2020, databendlabs/openraft#2080"},
		{id: "18", wrong: "The leader transfers leadership to a dead server and rejects proposals forever; or a server obeys an old TimeoutNow in a later term.",
			where: "hashicorp/raft#581"},
		{id: "19", wrong: "After a failed sync, a server continues to vote and to acknowledge entries, although it is unknown what is on its disk.",
			where: "nats-io/nats-server#8290"},
		{id: "20", wrong: "If configurations take effect only when they are applied, a server can campaign under an old one although its log contains a newer one.",
			where: "etcd-io/etcd#12133, etcd-io/etcd#7280, etcd-io/etcd#12359, tikv/raft-rs#221"},
	}},
	{"Replication and commitment", []pitfall{
		{id: "21", wrong: "An entry of an earlier term is committed because a majority stores it, and is later overwritten (Figure 8).",
			where: "nats-io/nats-server#7955, in 2026"},
		{id: "22", wrong: "A new leader appends no entry of its own. Inherited entries stay uncommitted until a client writes, and reads wait.",
			where: "etcd-io/raft and others append an empty entry to prevent this"},
		{id: "23", wrong: "A follower commits entries after those that a message has verified, including its own conflicting ones.",
			where: "scylladb/scylladb#9965, rabbitmq/ra#508, atomix/copycat#266, canonical/raft#423, camunda/camunda#30354, etcd-io/etcd#1203"},
		{id: "24", wrong: "A follower accepts the commitIndex of a heartbeat without checking its log, which may differ from the leader's.",
			where: "etcd-io/raft#138, cockroachdb/cockroach#122100"},
		{id: "25", wrong: "A delayed message with fewer entries removes acknowledged entries.",
			where: "a comment in handleAppendEntries of logcabin/logcabin"},
		{id: "26", wrong: "A configuration stays in force after its uncommitted log entry has been removed.",
			where: "canonical/raft#250, camunda/camunda#57393, scylladb/scylladb#30936, nats-io/nats-server@2f60ea8fe"},
		{id: "27", wrong: "A server removes a committed entry because a message conflicts with it.",
			where: "an assertion in etcd-io/raft"},
		{id: "28", wrong: "Decreasing nextIndex by one takes too long. Faster methods use hints, and fail if a hint is outdated, invalid, or refers to a compacted entry.",
			where: "etcd-io/etcd#11964, etcd-io/raft#149, tikv/raft-rs#555"},
		{id: "29", wrong: "A duplicated or delayed rejection moves a follower's progress back.",
			where: "etcd-io/raft guards against it in MaybeDecrTo"},
		{id: "30", wrong: "When a write completes, the leader or follower considers the entries at these positions durable, although others have replaced the written ones.",
			where: "a test in etcd-io/raft, tikv/raft-rs#417"},
		{id: "31", wrong: "Entries are acknowledged while they are only in memory, or the leader counts its own copy too early. A power failure of all servers then loses acknowledged writes.",
			where: "NATS JetStream with default settings, found by Jepsen"},
		{id: "32", wrong: "The leader waits for its own disk before it sends entries; or it counts a write of its own that is lost.",
			where: "thesis 10.2.1"},
		{id: "33", wrong: "A follower acknowledges its whole log instead of the entries that the message has verified.",
			where: "nats-io/nats-server@233851a0f"},
		{id: "34", wrong: "commitIndex decreases.",
			where: "nats-io/nats-server@c6f6c25ac, etcd-io/etcd#1717"},
		{id: "35", wrong: "A message contains entries with a gap, because the log was truncated while the message was created.",
			where: "logcabin/logcabin#160"},
		{id: "36", wrong: "Entries that are being sent or written share memory with the log, which is truncated and overwrites them.",
			where: "etcd-io/raft#34"},
		{id: "37", wrong: "Committed entries are delivered in batches, and one is skipped or delivered twice, especially around a restart.",
			where: "etcd-io/etcd#10063"},
		{id: "38", wrong: "A write is not synced although it must be; or every message causes a sync, because commitIndex has changed.",
			where: "tikv/raft-rs#372"},
		{id: "39", wrong: "A message or its reply is lost. The leader waits for the reply, and the follower receives nothing until the next write.",
			where: "etcd-io/etcd#7042, etcd-io/raft#52, etcd-io/raft#54"},
		{id: "40", wrong: "The counter of uncommitted bytes does not return to zero, so in the end the leader rejects all proposals.",
			where: "etcd-io/raft exempts empty entries from its limit"},
		{id: "41", wrong: "A proposal waits in a queue and is appended in a later term; or its client is told that it failed although it may still succeed.",
			where: "nats-io/nats-server@13a0a6a71, nats-io/nats-server@98c2891b0"},
		{id: "42", wrong: "A server loses its disk, or the end of its log, and returns with the same ID. Entries that it acknowledged still count, and it helps to elect a leader that lacks them.",
			where: "etcd-io/etcd#3519, etcd-io/etcd#10817, etcd-io/etcd#20269, lni/dragonboat#254"},
		{id: "43", wrong: "The stored commitIndex is beyond the end of the stored log, and the server does not start; or it is too low and is mistaken for the applied index.",
			where: "etcd-io/etcd#5664"},
	}},
	{"Membership", []pitfall{
		{id: "44", wrong: "Two successive leaders each change the configuration in their own log, and the two results have disjoint majorities.",
			where: "the erratum of 2015 to thesis 4.1, nats-io/nats-server@12fff3a32"},
		{id: "45", wrong: "A new leader overlooks an uncommitted membership change in its log and starts another one.",
			where: "etcd-io/etcd#9073, etcd-io/raft#354"},
		{id: "46", wrong: "The leader crashes, or is busy, when the joint configuration is committed, and no server completes the change.",
			where: "etcd-io/etcd#12137"},
		{id: "47", wrong: "A leader that removes itself steps down too early, still counts itself, or never steps down.",
			where: "etcd-io/raft#83, cockroachdb/cockroach#42251, redpanda-data/redpanda#3055, tikv/tikv#10595"},
		{id: "48", wrong: "After a voter is removed, the remaining ones already form a quorum, but the leader does not check; or a new member counts as unresponsive.",
			where: "comments in etcd-io/raft, switchToConfig"},
		{id: "49", wrong: "A single-node cluster waits for replies from others, or commits entries that are not on its disk; or the last voter can be removed.",
			where: "nats-io/nats-server@9c5fc82ba"},
		{id: "50", wrong: "A server with an empty log becomes a voter, and nothing can be committed until it has received the whole log.",
			where: "thesis 4.2.1"},
		{id: "51", wrong: "A membership change is validated when it is proposed and again when it is applied, with different results.",
			where: "etcd-io/raft#80"},
		{id: "52", wrong: "A cluster is bootstrapped twice; or a wrong flag at a restart creates two single-node clusters.",
			where: "hashicorp/raft rejects it"},
	}},
	{"Snapshots and compaction", []pitfall{
		{id: "53", wrong: "The log is compacted before the state that replaces it is on disk.",
			where: "nats-io/nats-server@4f202b641"},
		{id: "54", wrong: "The term of the last compacted entry is lost, so the next log check is impossible.",
			where: "hashicorp/raft#86"},
		{id: "55", wrong: "A snapshot is installed, but conflicting entries after it stay in the log; or matching, acknowledged entries are removed.",
			where: "hashicorp/raft#697, scylladb/scylladb#9551, etcd-io/etcd#1763"},
		{id: "56", wrong: "An old snapshot replaces a newer state; or it is ignored without a reply, and the leader waits.",
			where: "etcd-io/raft replies with the commit index to prevent this"},
		{id: "57", wrong: "The message that reports an installed snapshot is lost, and the leader never sends anything to that follower again.",
			where: "etcd-io/etcd#10225, dgraph-io/dgraph#2707"},
		{id: "58", wrong: "A snapshot is labeled with a wrong index: it lacks some entries, or contains later ones.",
			where: "nats-io/nats-server@aaf0373d2"},
		{id: "59", wrong: "The applied index and the effects are stored in separate writes. After a crash between them, an entry is applied twice or never.",
			where: "etcd-io/etcd#13766"},
		{id: "60", wrong: "A server starts an election while it installs a snapshot.",
			where: "canonical/raft@2a38d3d"},
		{id: "61", wrong: "The leader that sent a snapshot is deposed. The snapshot is discarded, or its receipt is reported to the wrong server.",
			where: "cockroachdb/cockroach accepts such a snapshot"},
		{id: "62", wrong: "After a restart or a change of leader, chunks of two snapshots are mixed.",
			where: "logcabin/logcabin and lni/dragonboat check which snapshot a chunk belongs to"},
		{id: "63", wrong: "A corrupt state is read without an error, or silently restored from another place.",
			where: "rqlite/rqlite verifies checksums when it starts"},
	}},
	{"Reads", []pitfall{
		{id: "64", wrong: "A new leader answers reads with a commitIndex that does not yet include all entries committed by earlier leaders.",
			where: "etcd-io/etcd#7331, RedisLabs/redisraft#22"},
		{id: "65", wrong: "A late reply to an earlier round confirms a read, because round numbers or IDs are reused.",
			where: "etcd-io/etcd#20418, etcd-io/raft#397"},
		{id: "66", wrong: "Any reply that arrives after the read confirms it, even if it belongs to an earlier message.",
			where: "thesis 6.4 requires a new round"},
		{id: "67", wrong: "A read is served before the state machine has reached the read index.",
			where: "thesis 6.4, step 4"},
		{id: "68", wrong: "The result of a read and the notice of a leader change arrive on two channels, and chance decides which one is handled first.",
			where: "etcd-io/etcd#21375"},
		{id: "69", wrong: "A leader uses its lease after it has ended: after a pause, a leadership transfer, a membership change, or a restart of a follower that had promised it.",
			where: "thesis 6.4.1"},
		{id: "70", wrong: "Replies from learners, or from only one half of a joint configuration, confirm reads.",
			where: "a risk wherever a second function counts servers"},
		{id: "71", wrong: "A read request to the leader is lost, and the client waits forever.",
			where: "etcd-io/etcd retries every half second"},
	}},
	{"Clients and the state machine", []pitfall{
		{id: "72", wrong: "A retried command is executed twice; or the record of it is missing from snapshots, or expires by a local clock.",
			where: "thesis 6.3"},
		{id: "73", wrong: "A state machine uses a clock, random numbers or the iteration order of a map, so the servers diverge.",
			where: "thesis 2.1"},
		{id: "74", wrong: "The state machine's disk fails, and the client is told that its command failed, although other servers apply it.",
			where: "a disk error is not a result of the command"},
		{id: "75", wrong: "Entries without a command do not advance the applied index, so requests that wait for them never finish.",
			where: "for example, a read on a new leader waits for its no-op"},
		{id: "76", wrong: "A server skips a command of a newer version that it does not know, and its state silently differs from then on. Or it stops there, and any client can stop all servers with a malformed command.",
			where: "logcabin/logcabin#125, rabbitmq/ra#205"},
		{id: "77", wrong: "The leader finds that all servers know a new command, and uses it. But a server with an older program has joined since. Or the last old server is removed, and the command stays disabled.",
			where: "rabbitmq/ra#662"},
		{id: "116", wrong: "The comparisons of a transaction see its own writes, or miss those of entries that are applied in the same batch.",
			where: "a risk wherever entries are applied in batches"},
		{id: "117", wrong: "A client gets no response and sends a transaction again. It is carried out twice, or its comparisons fail because of its own first copy.",
			where: "etcd-io/etcd#18424"},
	}},
}

var (
	referencePattern = regexp.MustCompile(`([A-Za-z0-9-]+/[A-Za-z0-9-]+)([#@])([0-9a-f]+)`)
	pitfallIDPattern = regexp.MustCompile(`^[0-9]+[a-z]?$`)
)

// linked turns references to issues and commits into links.
func linked(where string) string {
	return referencePattern.ReplaceAllStringFunc(where, func(reference string) string {
		m := referencePattern.FindStringSubmatch(reference)
		kind := map[string]string{"#": "issues", "@": "commit"}[m[2]]
		return fmt.Sprintf("[%s](https://github.com/%s/%s/%s)", reference, m[1], kind, m[3])
	})
}

const pitfallsIntroduction = `# Pitfalls

These are mistakes that other Raft implementations have made. For each, the table shows
where it was found and how balsa avoids it: the tests and scripts that would fail, or the
reason why the mistake is impossible.

The last column is generated from comments in the code: "Pitfall 30." in a test or script,
or "Pitfall 20 cannot happen here: REASON." in other code. To update the page, run
` + "`go test ./docs/internal -run Pitfalls -update`" + `. A test fails if the page is out of date, if a
pitfall has neither a test nor a reason, or if a comment names an unknown pitfall.
`

func TestPitfallsAreCovered(t *testing.T) {
	found := findMarkers(t, "..")
	page, problems := pitfallsPage(found)
	for _, problem := range problems {
		t.Error(problem)
	}
	checkPage(t, "course/pitfalls.md", page)
}

// pitfallsPage generates docs/course/pitfalls.md from the markers, and returns problems with them.
func pitfallsPage(found []marker) (page string, problems []string) {
	known := map[string]bool{}
	var b strings.Builder
	b.WriteString(pitfallsIntroduction)
	for _, group := range pitfallGroups {
		fmt.Fprintf(&b, "\n## %s\n\n| Pitfall | Mistake | Where it was found | How balsa avoids it |\n|---|---|---|---|\n", group.title)
		for _, pitfall := range group.pitfalls {
			if known[pitfall.id] || !pitfallIDPattern.MatchString(pitfall.id) {
				problems = append(problems, fmt.Sprintf("pitfall %q is listed twice or has an invalid ID", pitfall.id))
			}
			known[pitfall.id] = true
			var reasons, tests []string
			for _, m := range found {
				switch {
				case m.pitfall != pitfall.id:
				case m.reason != "":
					reasons = append(reasons, fmt.Sprintf("Impossible here: %s (%s).", m.reason, m.link()))
				default:
					tests = append(tests, m.link())
				}
			}
			guards := reasons
			if len(tests) > 0 {
				guards = append(guards, strings.Join(tests, ", "))
			}
			if len(guards) == 0 {
				problems = append(problems, fmt.Sprintf("pitfall %s has neither a test nor a reason why it cannot happen: %s", pitfall.id, pitfall.wrong))
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", pitfall.id, pitfall.wrong, linked(pitfall.where), strings.Join(guards, " "))
		}
	}
	for _, m := range found {
		if m.pitfall != "" && !known[m.pitfall] {
			problems = append(problems, fmt.Sprintf("%s names the unknown pitfall %s", m.place(), m.pitfall))
		}
	}
	return b.String(), problems
}
