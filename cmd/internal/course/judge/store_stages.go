package judge

// StoreExercise is the name of the second part of the course for "balsa exercise".
const StoreExercise = "your-store"

const (
	clientStage = iota + readStage + 1
	snapshotStage
)

// StoreStages are the stages 6 and 7, which follow [Stages].
var StoreStages = []Stage{
	{"Clients", 7, []string{
		"Request proposes the command, and notes its id under the index and the term of the new entry, which is the last one in Log. Apply loops while LastApplied is below CommitIndex: it decodes the next entry, executes it, and replies to the request that waits for this entry.",
		"Keep a map from each Session to its last Serial and the result, on all servers, and change it only in Apply. A higher Serial is executed and recorded. The same Serial gets the recorded result. A lower one does nothing.",
		"When you apply an entry, look at the requests that wait for its index. The one with the same term gets the Reply, and those with another term get Fail. Do nothing when you step down or an entry is overwritten: the request may still succeed.",
	}, clientCases},
	{"Snapshots", 9, []string{
		"If LastApplied is beyond Snapshot.Last.Index, Compact encodes Values and the sessions, for example as JSON. It makes that the Data of Snapshot, with the index and the term of Log[LastApplied] as Last, and calls Save. Apply begins with the reverse, if Snapshot.Last.Index is beyond LastApplied: decode into new maps, and set LastApplied.",
		"In your Raft, find where a leader sends entries. If they would begin at Snapshot.Last.Index or before, send InstallSnapshot instead. The reply is an AppendEntriesReply, so your leader already handles it.",
		"Add a case for InstallSnapshot to Receive. Begin as for AppendEntries: ignore an earlier term, become a follower, and reset the timer. If Last.Index is at most CommitIndex, change nothing. If the log has Last, with the same term, only raise CommitIndex. Otherwise discard the log, set Snapshot, call Save, and raise CommitIndex. Reply in all three cases, with Success and Last.Index as MatchIndex.",
	}, snapshotCases},
}

// stageOf returns a stage of either exercise by its number.
func stageOf(number int) Stage {
	if number >= clientStage {
		return StoreStages[number-clientStage]
	}
	return Stages[number-1]
}

// StagesOf returns the stages of an exercise, and the number of the first.
func StagesOf(exercise string) (stages []Stage, first int) {
	if exercise == StoreExercise {
		return StoreStages, clientStage
	}
	return Stages, 1
}
