// Package history records the requests and responses of a key-value store's clients and checks whether they
// are linearizable. It is public for use in your own tests. A test needs only a few calls:
//
//   - [NewRecorder] starts a recording, which all clients share.
//   - [Recorder.Begin] records a request before it is sent, and [Pending.End] its response.
//   - [Recorder.History] returns the history. Alternatively, [ReadAny] reads one from a file.
//   - [Check] returns the verdict, and [Verdict.Contradiction] explains a violation.
//   - [Coverage] checks that requests succeeded, because a store that rejects all of them
//     is linearizable, too.
//
// For example:
//
//	recorder := history.NewRecorder()
//	put := recorder.Begin(client, node, history.Input{Kind: history.Put, Key: "a", Value: "x"})
//	// ... send the request, and wait for the response ...
//	put.End(history.Output{Outcome: history.OK})
//
//	h := recorder.History()
//	h.Model = history.Values // this store has no revisions
//	passed := history.Check(ctx, h, time.Minute).Result == history.Linearizable
//
// The package is independent of the store: a history is plain data from any source. The search
// for a linearization is done by Porcupine, with a model of the operations. Package timeline
// writes the result as an HTML page.
//
// README.md lists the files in reading order.
//
// # Operations
//
// An [Operation] is one request: the client, the time of the call, the request
// ([Input]), the response ([Output]) and the time of the return. The result of the
// check depends on these times. They must come from one clock, and the interval from
// call to return must cover the whole request. A longer interval can only hide errors;
// a shorter one can produce false ones. Equal times overlap, except that the answered
// requests of one client on one key follow each other.
//
// There are four outcomes. [OK] and [Conflict] are responses of the store. [Failed]
// means that the operation certainly had no effect, now or later; such operations are
// recorded for statistics and ignored by the check. [Unknown] means that a write may
// have taken effect at any time after its call, even after the client gave up, or
// never.
//
// Reads of kind [StaleGet] need not be linearizable. [StaleReads] checks their weaker
// guarantees.
//
// # Stores without revisions
//
// If a store does not return revisions, its operations are checked by their values. Any
// language can write such a history. This one is complete, and not linearizable: client
// 2 reads "x" after "y" has replaced it.
//
//	{"format":"balsa-history","version":3,"model":"values"}
//	{"op":{"client":1,"call":100,"return":180,"input":{"kind":"put","key":"a","value":"x"},"output":{"outcome":"ok"}}}
//	{"op":{"client":1,"call":200,"return":290,"input":{"kind":"compare-and-set","key":"a","from":"x","value":"y"},"output":{"outcome":"ok"}}}
//	{"op":{"client":2,"call":300,"return":370,"input":{"kind":"get","key":"a"},"output":{"outcome":"ok","found":true,"value":"x"}}}
//	{"op":{"client":1,"call":310,"input":{"kind":"put","key":"a","value":"z"},"output":{"outcome":"unknown"}}}
//
// Write a different value each time: the check is then faster and finds more errors.
// [ReadJepsen] reads the histories of Jepsen and Maelstrom.
//
// # The file format
//
// A history is stored as lines of JSON, in UTF-8, or in UTF-16 with a byte order mark. The first line is
//
//	{"format":"balsa-history","version":3}
//
// with the additional field "model":"values" if the store has no revisions. (The earlier
// versions can still be read. Version 2 had no names of clients and nodes, and version 1
// had neither models nor the fields min_revision and applied.)
// Each other line is one operation or one event, in any order:
//
//	{"op":{"client":2,"node":1,"call":1200,"return":3400,
//	  "input":{"kind":"put","key":"a","value":"x"},"output":{"outcome":"ok","revision":7}}}
//	{"event":{"source":"n1","start":1500,"end":9000,"text":"killed"}}
//
// (The first of these is a single line in the file.) Times are nanoseconds since the
// start of the recording. Leave out fields that do not apply to a kind or an outcome;
// [Read] rejects them. A key or value that is not valid UTF-8 is written as
// {"base64":"/w=="} instead of a string. The optional fields client_name and node_name
// give names to the numbers.
//
// This is what [Write] writes. [Read] also accepts names as "client" and "node", fractions
// and dates as times, and any JSON as a key or value: see docs/check/histories.md.
//
//	kind                input           output if ok        output if conflict
//	get                 key             found value revision
//	                                    applied
//	stale-get           key             the same
//	                    min_revision
//	put                 key value       revision
//	delete              key             found revision
//	compare-and-set     key expected    revision            revision (the actual one)
//	                    value
//	compare-and-delete  key expected    found revision      revision (the actual one)
//
// Without revisions:
//
//	get, stale-get      key             found value
//	put                 key value
//	delete              key
//	create              key value                           nothing
//	compare-and-set     key from value                      nothing
//	compare-and-delete  key from                            nothing
//
//	append              key value       (to the old value)
//
// Other models:
//
//	counters      get     key           found value
//	              add     key value
//	sets          get     key           values
//	              add     key value
//	lists         get     key           values
//	              append  key value
//	locks         acquire key           revision (the fencing token, if there is one)
//	              release key
//	transactions  txn     steps         values (one for each step)
//	bank          txn     steps         values
//
// A step is ["read","x"], ["write","x","5"] or ["append","x","5"]. In a bank, it is
// ["read","x"] or ["add","x","-5"]. In a file, the results of the steps that write can be left out.
// A set or list that does not exist is empty, and such a counter is 0. Without an initial value, the
// first read of an account shows its balance, so read the accounts before the first transfer.
//
// The first line can contain "initial":"0", the value that each key has at the start.
//
// The outcomes "failed" and "unknown" have no other output fields. An operation whose
// client received no response has no return time. There is one exception: in a
// contradiction that balsa check has written, a write of unknown outcome may have a
// revision. If it took effect, then with this revision.
package history
