// Package api implements the HTTP API of a node: JSON endpoints, raw-byte endpoints, and an OpenAPI
// document generated from the request and response types. It is public because cmd imports it. A server
// needs two calls:
//
//   - [New] returns the handler for all routes. Its [Config] has the [Store] that reads and
//     writes keys, and the [Cluster] that manages the members.
//   - [Serve] runs that handler on a listener, until its context ends.
//
// To send requests to a node, use package [balsa/api/client].
//
// # Endpoints
//
//	GET    /                            Swagger UI, served from files in the program
//	GET    /ui                          the dashboard: the cluster as this node sees it, and its data
//	GET    /spec                        the OpenAPI 3.1 document (also /spec.json, /spec.yaml)
//	POST   /api/write                   {"key","value"}, optionally "ttl": write text
//	GET    /api/read/{key}              read text; ?consistency=linearizable|stale, &min_revision=
//	GET    /api/consistent_read/{key}   the same, without parameters
//	GET    /api/kv/{key}                read bytes; ?consistency=linearizable|stale, &min_revision=
//	PUT    /api/kv/{key}                write bytes; If-Match, If-None-Match: *, ?ttl=, ?session=
//	DELETE /api/kv/{key}                delete; If-Match
//	GET    /api/kv                      list keys; ?prefix=, &after=, &limit=, &values=false
//	POST   /api/batch                   {"operations"}: many operations in one request
//	POST   /api/txn                     {"if","then","else"}: compare revisions, then write several keys
//	GET    /api/watch                   follow keys: a stream of changes, or with &wait= one answer
//	POST   /api/sessions                open a session, which makes retries safe and can own keys
//	GET    /api/sessions/{id}           the lifetime of a session, and the number of its keys
//	PUT    /api/sessions/{id}           renew a session
//	DELETE /api/sessions/{id}           close a session
//	POST   /api/init                    {"ids"}: create a cluster
//	GET    /api/members                 list the members and pending changes
//	POST   /api/members                 {"id","voter"}: add a node, promote or demote a member
//	DELETE /api/members/{id}            remove a member
//	POST   /api/leader                  {"to"}: transfer leadership
//	GET    /api/backup                  the whole state, as a file for balsa restore
//	GET    /api/view                    do writes work, and what to do: an overview of all nodes
//	GET    /api/cluster                 cluster status, from Raft and gossip
//	GET    /healthz, /readyz, /metrics  for supervisors, load balancers and Prometheus
//	PUT    /api/log-level/{level}       change what this node logs
//	GET    /problems, /problems/{name}  explanations of the problem types
//
// Every node accepts every request.
//
// # Reads
//
// Reads are linearizable by default, even if the clocks of the nodes are wrong. With
// consistency=stale, the node answers from its local state, which may lag behind.
//
// A stale read with min_revision waits until the local state contains the write with
// that revision. A client that passes the highest revision it has seen gets
// read-your-writes and monotonic reads on any node, even without a leader.
//
// A new node rejects stale reads until it has received the whole state. A restarted node
// answers them at once. Until it hears from a leader, its state may be older than before the
// restart, and the header Balsa-Leader-Contact is "never".
//
// # Retries of writes
//
// A write with an Idempotency-Key belongs to a session. It takes effect only once, even
// if it is sent several times or to several nodes, and each copy gets the original
// response: the same revision, or the same 412 or 404. Without the header, a write that
// got no response may have happened, and a retry could repeat it.
//
// # Batches
//
// Most of the time that a node spends on a small request goes into HTTP. POST /api/batch
// executes many operations for one request. They are independent, and each can be a transaction. All
// writes enter the log together, and all reads share one confirmation by the leader. If
// reads and writes are in the same request, the results of the reads wait for the writes, so
// send them separately.
//
// # Timeouts
//
// A request that needs the cluster waits for it at most as long as the node's
// --request-timeout. The header Balsa-Timeout sets a shorter time in milliseconds. A client
// that sets it a little below its own timeout learns from the response why the request
// failed, and whether a write may have happened.
//
// # Watches
//
// A watch reports every change of some keys once, in the order of the revisions, and all
// changes of a revision together. It continues on any node after the last revision that
// the client has received. The node reads the changes from a bounded history in memory
// (package kv/changes), so a client that is too far behind gets 410 and must read the keys
// again. The node sends a mark when the stream begins, every two seconds, and when it
// stops. A quiet watch can thus always continue, and a client that hears nothing can move
// to another node. A node that cannot confirm with a leader that it is up to date ends the
// watch instead.
//
// # Membership changes
//
// The response to a membership change is sent once the change is committed. Its status
// is 200, or 202 if one step remains: a node that must catch up first becomes a voter
// later. The message describes that step, and /api/members shows the progress. A change
// that is rejected, or that would change nothing, is an error with the reason.
//
// # Keys in paths
//
// A key is everything after the prefix, percent-decoded once. Slashes can be written as
// they are or as %2F, and any byte as %XX, so /api/kv/a/b and /api/kv/a%2Fb are the same
// key. Some clients, such as browsers and curl, remove the path segments "." and ".."
// before they send the request (curl --path-as-is does not).
//
// # Conditions and caching
//
// /api/kv/{key} follows RFC 9110, and supports HEAD and Expect: 100-continue. If-Match and
// If-None-Match take * or a list of tags, with or without quotes. Weak tags match only in
// If-None-Match. A read ignores Range and conditions with dates. Responses have Cache-Control:
// no-store and Vary: Accept. On every route, a request with a Content-Encoding gets 415.
//
// It differs from the RFC in these ways:
//
//   - A write gets 400, not 412, for a tag that is not a revision, or a weak tag in If-Match. DELETE
//     does not take If-None-Match.
//   - With Idempotency-Key, a write takes only one tag in If-Match, or If-None-Match: *. For the other
//     forms, the node reads the key first, so a retry would be a different write.
//   - A write with Content-Range or If-Unmodified-Since gets 422.
//   - A PUT that creates a key gets 200, not 201.
//   - A DELETE with If-Match gets 412, not 404, if the key does not exist.
//
// # Connections
//
// A TCP load balancer chooses a node for each connection. So that the client can reach another node,
// a node closes the connection after 421, 500, 503 and 504, also within a batch, and when a stream of
// events ends. After all other responses, including 429, the connection stays open.
//
// # Unknown parameters
//
// Under /api/, a request with an undeclared query parameter is rejected, and so is a
// write with an unsupported condition. A client that sends one expects an effect, such
// as "only if the key does not exist", and must not get 200 without it.
//
// # Access
//
// If the node has a token file, each route needs one of the rights read, write and admin, except
// for pages, the OpenAPI document and health checks. Package access defines who has them. If a client
// sends both a token and a certificate, the token counts.
//
// A client that is limited to prefixes gets 403 for any other key, whether or not it exists. In a
// batch, only that operation fails. A transaction needs the right to read the keys that it compares,
// and to write those in both branches. A watch ends with 403 if the client loses its prefix. Sessions
// belong to the client's name, and another client's session gets 410, or 403 on an attempt to close it.
// A limited client without prefixes may read /metrics, and gets 403 from every other route that needs a right.
//
// # Errors
//
// Every error is application/problem+json (RFC 9457). Its type is a path at which every
// node explains the problem, and its meaning never changes; package wire lists the
// types. No error has status 200, and a missing key never reads as an empty value. 504
// means that the outcome of a write is unknown, which is not the same as failed.
//
// The one exception are requests that net/http rejects before any handler runs, such as
// a malformed request line: they get one line of plain text.
//
// # Files
//
// README.md lists the files in reading order.
//
// Package wire has the JSON types and the table of problems.
package api
