package sim

import (
	"fmt"
	"reflect"
	"strings"
)

// Result is the outcome of a run.
type Result struct {
	seed  uint64
	Nodes int
	// Hash is a hash of every event of the run. The same options always give the same
	// hash.
	Hash uint64
	// state is a hash of the final state only.
	state uint64
	Statistics
	// History lists the clients' operations, in the order of their first requests.
	History []Operation
}

// Statistics counts what happened in a run.
type Statistics struct {
	// Steps is the number of events in the simulation. Duration is its virtual time.
	Steps    int
	Duration Time

	// Campaigns counts how often a node became candidate or pre-candidate, Leaders the
	// elections won. FirstLeader is the time of the first, LastCampaign that of the last
	// campaign before the recovery began.
	Campaigns, Leaders        int
	FirstLeader, LastCampaign Time
	// Committed is the highest index that any server committed. Truncations counts how
	// often a server removed entries that conflicted with another leader's log.
	Committed, Truncations int
	// Operations counts the operations of clients, by kind and outcome.
	Operations [operationKinds][outcomes]int

	Messages, Lost, Duplicated, Late, Clogged int
	Partitions                                int
	// Throttled counts links with limited bandwidth, SlowDisks and StalledDisks the disks
	// that became slow or stopped completing writes.
	Throttled, SlowDisks, StalledDisks           int
	Crashes, PowerLosses, Pauses, LeaderFailures int
	FastRestarts                                 int
	TrueHints, FalseHints                        int
	// Writes counts the writes begun, GroupedWrites those that were reported together
	// with the next one, LostWrites those that a crash prevented.
	Writes, GroupedWrites, LostWrites int
	// FailedWrites counts the writes that ended with an error.
	FailedWrites               int
	Flushes, Loads, ApplyLoads int

	Clients   ClientStatistics
	Snapshots SnapshotStatistics
	LogLoss   LogLossStatistics
	Members   MemberStatistics
	Transfers TransferStatistics
	Recovery  RecoveryStatistics
}

// ClientStatistics counts events in the handling of requests. LostResponses are responses
// that did not reach the client. Retries are repeated requests. Copies are duplicates of
// writes in the committed log, which must have no effect. Remembered are responses to
// such duplicates, taken from the session. NoRoom are writes that were refused because
// disks were full.
type ClientStatistics struct {
	LostResponses, Retries, Copies, Remembered, NoRoom int
}

// SnapshotStatistics counts compactions and snapshots.
type SnapshotStatistics struct {
	// Compactions counts how often a log was compacted, FullCompactions how often it was
	// compacted as far as possible.
	Compactions, FullCompactions int
	// Needed counts the snapshots that cores requested, Extra those that were sent
	// without a request. Resumed are offers of a snapshot that the receiver already had
	// in part. Refused are rejected offers. Replaced are partly received snapshots that
	// were discarded for another one. DiskFull are chunks that did not fit on the disk.
	// TimedOut are transfers that the sender gave up.
	Needed, Extra, Resumed, Refused, Replaced, DiskFull, TimedOut int
	// Arrived counts the completely received snapshots. Of these, Stale contained nothing
	// new; SuffixKept only advanced commitIndex, because the log already had the
	// snapshot's last entry; WhileInstalling arrived during an installation;
	// OfDeposedLeader were installed although they came from the leader of an earlier
	// term.
	Arrived, Stale, SuffixKept, WhileInstalling, OfDeposedLeader int
	// Installed counts how often a snapshot replaced a state machine. After that,
	// LogsDropped logs were replaced, and LogsKept logs were kept because they contained
	// the snapshot's last entry by then.
	Installed, LogsDropped, LogsKept int
	// InstallCrashes counts crashes by the stage of the installation that they
	// interrupted, if any.
	InstallCrashes [installStages]int
}

// LogLossStatistics counts losses of durable data. Damaged are corrupted entries,
// Restored logs replaced by an old copy, Losses logs that lost entries in any way.
// RestoredAll are whole directories replaced by an old copy, so that the disk itself
// gives no sign of the loss. Detected counts how often a core detected a loss, ReportedByLeader how
// often a leader informed it of one, Recovered how often a server had all lost entries
// again.
type LogLossStatistics struct {
	Damaged, Restored, RestoredAll, Losses, Detected, ReportedByLeader, Recovered int
}

// MemberStatistics counts membership changes.
type MemberStatistics struct {
	// Accepted changes. MultiServer counts those that affect more than one server, Readded
	// servers that had been removed with an earlier disk.
	Added, Readded, Promoted, Demoted, Removed, MultiServer int
	LeaderRemoved, LeaderDemoted                            int
	// Rejected changes, by reason.
	RefusedWrongServer, RefusedPending, RefusedTooNew, RefusedOther int
	RefusedNotCaughtUp, RefusedNoMajority, RefusedInvalid           int
	// JointLeftByLater counts joint configurations that were committed by one leader and
	// left by a later one. RolledBack counts configurations that were in force and then
	// removed as conflicting with another leader's log.
	JointCommitted, JointLeft, JointLeftByLater, RolledBack int
	// Wipes counts lost disks. MessagesRefused counts messages that were rejected because
	// a server had been removed.
	Wipes, MessagesRefused int
}

// TransferStatistics counts transfers of leadership.
type TransferStatistics struct {
	Begun, Refused, TimedOut int
	// Orders counts the TimeoutNow messages, Retired those of leaders that are no longer
	// voters, Succeeded the elections won because of one.
	Orders, Retired, Succeeded int
}

// RecoveryStatistics counts the results of the recovery checks.
type RecoveryStatistics struct {
	// Recovered counts the clusters that recovered. Unrecoverable counts those that did
	// not have to, because they had permanently lost too many voters or log entries.
	Recovered, Unrecoverable int
	// WithRemainingFaults counts recoveries in which some faults remained.
	// SnapshotsNeeded counts those in which a server needed a snapshot, JointAtFirst
	// those that began with a joint configuration in force at some server.
	WithRemainingFaults, SnapshotsNeeded, JointAtFirst int
}

// Add adds the numbers of another run.
func (s *Statistics) Add(other Statistics) {
	add(reflect.ValueOf(s).Elem(), reflect.ValueOf(other))
}

func add(total, s reflect.Value) {
	switch total.Kind() {
	case reflect.Struct:
		for i := range total.NumField() {
			add(total.Field(i), s.Field(i))
		}
	case reflect.Array:
		for i := range total.Len() {
			add(total.Index(i), s.Index(i))
		}
	default:
		total.SetInt(total.Int() + s.Int())
	}
}

func (s Statistics) String() string {
	return fmt.Sprintf("steps %d, ticks %s, campaigns %d, leaders %d, committed %d, truncations %d, "+
		"%s, messages %d (lost %d, duplicated %d, late %d, clogged %d), "+
		"partitions %d, throttled links %d, slow disks %d, stalled disks %d, crashes %d (fast restarts %d), power failures %d, pauses %d, leader failures %d, hints %d+%d, writes %d (grouped %d, lost %d, failed %d), "+
		"flushes %d, loads %d, apply loads %d\nclients %+v\nsnapshots %+v\nlog loss %+v\nmembers %+v\ntransfers %+v\nrecovery %+v",
		s.Steps, s.Duration, s.Campaigns, s.Leaders, s.Committed, s.Truncations,
		s.operations(),
		s.Messages, s.Lost, s.Duplicated, s.Late, s.Clogged,
		s.Partitions, s.Throttled, s.SlowDisks, s.StalledDisks, s.Crashes, s.FastRestarts, s.PowerLosses, s.Pauses, s.LeaderFailures, s.TrueHints, s.FalseHints,
		s.Writes, s.GroupedWrites, s.LostWrites, s.FailedWrites, s.Flushes, s.Loads, s.ApplyLoads,
		s.Clients, s.Snapshots, s.LogLoss, s.Members, s.Transfers, s.Recovery)
}

// operations formats the counts of client operations.
func (s Statistics) operations() string {
	var words []string
	for kind, n := range s.Operations {
		words = append(words, fmt.Sprintf("%s %d/%d/%d/%d", OperationKind(kind), n[Unknown], n[Done], n[Failed], n[Conflict]))
	}
	return strings.Join(words, ", ") + " (unknown/done/failed/conflict)"
}

// Violation is the error of a run in which a rule was violated.
type Violation struct {
	seed uint64
	// Rule is the name of the violated rule.
	Rule   string
	Detail string
	// Broken is the guarantee that the run is seen to break, and Harm a sentence that tells how.
	// Both are empty if the violation has done no such harm yet.
	Broken *Guarantee
	Harm   string
	At     Time
	// Action is the number of the action in which a violation was found in a world that is
	// moved by hand, counted from 1. CausedAt is that of an earlier action without which it
	// would not have happened, if known: for example, the one in which an entry was
	// committed that a new leader lacks.
	Action, CausedAt int
	// repeat is a command that repeats the run, or a description of the call that does.
	repeat string
	// Trace is the end of the run's trace, up to the violation.
	Trace string
}

// repeats reports whether v can stand for the violation of a longer run: it has the same rule, and shows the harm
// if that run does.
func (v *Violation) repeats(want *Violation) bool {
	return v.Rule == want.Rule && (v.Harm != "" || want.Harm == "")
}

func (v *Violation) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "sim: seed %d violates %s at tick %s: %s\n", v.seed, v.Rule, v.At, v.Detail)
	if v.Broken != nil {
		fmt.Fprintln(&b, v.Broken.Verdict("This run"))
	}
	fmt.Fprintf(&b, "To see the whole run: %s\n", v.repeat)
	b.WriteString(v.Trace)
	return b.String()
}
