// Package overview concludes from the reports of the nodes whether a cluster works, and what
// an operator should do.
//
// Each node can answer this alone: [Build] needs no leader and no majority. It is a pure
// function of its [Input], the reports that one node has collected. The dashboard, balsa status
// and balsa members show its result, a [wire.Overview], and have no rules of their own.
//
// # Rules
//
//   - A sentence states only what the reports show. A node that no other node answers cannot
//     know whether the cluster works without it, and the sentences say so.
//   - A node's own report counts more than what the leader knows of it, and that counts more than
//     gossip.
//   - The advice begins with the step that can do no harm. Commands are complete and work as they
//     are, unless an address is unknown. The one that discards data, balsa recover, comes last.
//   - No advice deletes or empties a data directory. It sets the directory aside.
//
// # Reading order
//
//	report.go    the input: what each node reports about itself
//	survey.go    combines the reports: the leader, and the condition of each node
//	links.go     the connections between voters, and how many failures are tolerated
//	summary.go   the heading and its reason
//	unready.go   the heading if the leader is not ready
//	advice.go    what to do
//	facts.go     the facts below the heading; state_version.go finds nodes that need an upgrade
//	diverged.go  advice for a diverged log, missing_files.go for deleted files
//	timeouts.go  advice for timeouts that are too short, and the times that depend on them
//	ttl_limit.go advice for too many keys with a ttl
//	reload.go    advice for certificates, keys and tokens that a node has refused to reload, or that differ
//	restored.go  advice for a restored node that waits for balsa init
//	events.go    the important events of all nodes, in one order
//	absences.go  the events of members that stopped responding
//	members.go   the table of the members
//	lanes.go     the data of the diagram
//	english.go   lists, numbers and times in sentences
//
// All sentences are in testdata/sentences.txt, with the situations that they belong to.
package overview
