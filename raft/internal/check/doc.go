// Package check has the checks that the simulator (package sim) and the model checker
// (package modelcheck) share: the guarantees of Figure 3, and a stored log that can be
// compared with others. It shares no code with the algorithm in package raft, so that a
// bug there cannot hide itself.
//
//	log.go        a stored log, and the hashes by which logs are compared
//	history.go    all committed entries: State Machine Safety, Leader Completeness
//	durable.go    no message may depend on state that a crash would lose
//	quorum.go     majorities, and configurations whose majorities overlap
package check

// Report receives the violations that a check finds: the name of the violated
// guarantee, and the details.
type Report func(guarantee, format string, args ...any)
