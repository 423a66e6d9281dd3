// Package client is the Go client of a balsa cluster. It uses the HTTP API, and fails over between the
// nodes that it was given. It is public for use in your own programs. A program needs only a few calls:
//
//   - [New] creates a client, which all goroutines can share, and [Client.Close] closes it.
//   - [Client.Put], [Client.Get] and [Client.Delete] work on one key.
//   - [Client.Txn] compares and writes several keys atomically.
//   - [Client.List] returns the keys with a prefix, and [Client.Watch] their changes.
//   - A [Session] holds locks, and keys that are deleted when it ends.
//
// README.md lists the files in reading order.
//
// # Errors
//
// Every error of an operation matches exactly one of these through errors.Is:
//
//   - [ErrUnauthenticated], [ErrForbidden], [ErrNotFound], [ErrMemberNotFound], [ErrConflict], [ErrLockLost],
//     [ErrChangeRejected], [ErrCompacted], [ErrSessionEnded], [ErrTooLarge], [ErrNoRoom],
//     [ErrOtherCluster], [ErrRejected]: the cluster rejected the request. Nothing was changed.
//   - [ErrUnavailable]: no node could execute the request. Nothing was changed, and
//     nothing will be.
//   - [ErrOutcomeUnknown]: a write was sent, but its result is unknown. It may have
//     happened, may still happen, or may never happen.
//
// Membership changes and leadership transfers count as writes here. If a context has ended the operation,
// the error can also match that context's cause, such as ErrLockLost.
//
// # Timeouts
//
// One time limit covers an operation and all its retries. It is the first of these that is set:
//
//  1. The context's deadline, even if it is later than Config.Timeout would allow.
//  2. Config.Timeout, counted from the start of the operation.
//  3. Config.StallTimeout, which is 10 s by default.
//
// The first two are fixed. StallTimeout does not count the time in which the operation makes
// progress: while its data is being transferred, or while it waits in the client behind operations
// that are being served. For example, with the default, a download that stalls after 30 s times
// out at 40 s. Large uploads get up to 30 s more, one second for each 64 KiB, because the client
// cannot see how much is still in the network's buffers. With n addresses, only the first n failed
// attempts extend the limit, so the retries always end.
//
// Cancelling the context or calling [Client.Close] ends an operation early. Calls that can last
// much longer, such as [Client.Watch], [Client.Backup] and [Session.Lock], describe their own limits.
//
// # Retries
//
// The client retries an operation, on another node if there is one, until it succeeds, the cluster rejects it, or too
// little time is left.
//
// Retries of writes are safe even if an earlier attempt got no response and may have happened. The client sends writes
// in sessions of the cluster: each request of a session takes effect only once, and each copy gets the original
// response. The outcome is unknown only if the time runs out, or in the rare case that the session has expired in the
// meantime. The client opens sessions on demand, at most one for each concurrent write. [Client.Close] closes the idle
// ones, and the cluster expires those that remain.
//
// There are no sessions for membership changes and leadership transfers, nor for a client with Config.WithoutSessions.
// Such a write is retried only if it is certain that no earlier attempt took effect.
//
// Copies would make a slow cluster slower still. So the client measures how long its attempts take, including those
// that time out, and gives up an attempt only after waiting four times that long. In a quick cluster, it leaves a
// silent follower for the leader after 400 ms, and any other silent node at half time. In a slow one, such a node can
// cost an operation its whole time limit. But the client follows a new leader however slow the cluster is. It asks
// for one after 400 ms of silence, or, if these queries are slow too, when the operation is 400 ms later than usual.
//
// An address may be that of a load balancer. If a node behind it cannot serve, the client continues on new connections.
// But with only one address, a frozen node costs the operations in progress their whole time limit, because the client
// cannot ask who leads. If you can, give it the addresses of all nodes.
//
// # Proxies
//
// The client honours HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
//
// A response without the header Balsa-Node comes from a proxy. The client reports its 413 and 414 as
// [ErrTooLarge], retries 408 and 429, and reports any other 4xx as [ErrRejected], even a 404. After a
// 5xx, it retries reads, and writes in a session. Other writes end with [ErrOutcomeUnknown].
//
// # Clusters
//
// A client belongs to the cluster that serves it first, or to Config.ClusterID. It skips the
// addresses of other clusters.
//
// It continues in a cluster that was restored or recovered from its own, as soon as only that one
// responds. Its sessions and locks have then ended, and watches fail with [ErrCompacted] if changes were
// lost. With Config.ClusterID, that needs Config.FollowRestore.
//
// It never continues in an unrelated cluster, such as one that nodes have created after they lost their
// disks. Operations fail with [ErrOtherCluster] until the client's own cluster is back. To use the other
// one, create a new client.
//
// # Batches
//
// Most of the cost of a small operation is that of its HTTP request. While a request with
// reads or writes is in flight, the client collects those that other goroutines begin, and
// sends them together as the next one. So use one client for the whole program. An operation
// does not wait if there are no others, and each still has its own timeout, retries and error. On a slow
// network, the next request begins early, so that operations do not wait for a whole round trip.
//
// Transactions and fenced writes join the other writes if they have at most 16 comparisons and operations, and
// 16 KiB. Larger ones go alone, and so do those that take or release a [Lock].
//
// The operations of a burst share connections and sessions. The client adds more, 64 at a time, as long
// as operations wait for one. Watches and the renewals of a [Session] do not wait behind a burst.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"balsa/api/wire"
)

// Config configures a [Client].
type Config struct {
	// Addresses are the nodes to use, as host:port or as the URL of a node's API, such
	// as https://db1.example.com:3001. At least one is required. Surrounding spaces and empty
	// elements are ignored.
	Addresses []string
	// TLS is for nodes with certificates; package certs reads it from files. If it is set,
	// host:port means https://host:port.
	TLS *tls.Config
	// Token proves who the client is, if the nodes restrict access. It is sent only over TLS or
	// to this machine.
	Token string
	// ClusterID, if it is set, is the only cluster that the client uses: see [Client.ClusterID].
	ClusterID string
	// FollowRestore lets a client with ClusterID continue in a cluster that was restored or recovered
	// from that one, as other clients do.
	FollowRestore bool
	// Timeout limits an operation, including all its attempts, if its context has no
	// deadline. By default, StallTimeout applies instead.
	Timeout time.Duration
	// StallTimeout is like Timeout, but does not count the time in which an operation makes progress:
	// its data is being transferred, or the operations ahead of it are being served. Default 10 s.
	StallTimeout time.Duration
	// WithoutSessions disables sessions, and with them safe retries: if a write gets no
	// response, the client does not repeat it, and its outcome is unknown. Use it in a
	// program that writes once and exits, such as a command: it saves the two writes
	// that open and close a session. The writes that take and release locks still use sessions.
	WithoutSessions bool
	// WithoutBatches makes the client send each operation in a request of its own. It then
	// uses up to as many connections as there are concurrent operations.
	WithoutBatches bool
}

// Client is a client of one cluster. It is safe for concurrent use.
type Client struct {
	nodes           []*node
	http            *http.Client
	authorization   string // a header, or ""
	timeout         time.Duration
	fixedTimeout    bool // timeout is Config.Timeout, not Config.StallTimeout
	withoutSessions bool
	withoutBatches  bool
	sessions        sessionPool
	latency         atomic.Pointer[latency]
	// lastWorking is the index in nodes of the node that worked last, and leader that
	// of the node to send requests to that need the leader.
	lastWorking, leader atomic.Int64
	// cluster is the ID of the client's cluster, or nil until a node has sent one. Only a restore changes it.
	cluster        atomic.Pointer[string]
	followsRestore bool
	// reconnected is when the client has last closed its idle connections to leave a node.
	reconnected atomic.Pointer[time.Time]

	// open ends with Close. It is the parent of the contexts of all sessions.
	open    context.Context
	stop    context.CancelCauseFunc
	closing sync.Once
	// background has the goroutines that outlive a call. starting keeps spawn from adding one while
	// Close waits.
	background sync.WaitGroup
	starting   sync.RWMutex
}

// New returns a client. It does not connect to any node yet.
func New(config Config) (*Client, error) {
	c := &Client{timeout: config.Timeout, withoutSessions: config.WithoutSessions, withoutBatches: config.WithoutBatches}
	if config.ClusterID != "" {
		c.cluster.Store(new(strings.ToLower(config.ClusterID)))
	}
	c.followsRestore = config.ClusterID == "" || config.FollowRestore
	c.latency.Store(new(latency))
	for _, address := range config.Addresses {
		if address = strings.TrimSpace(address); address == "" {
			continue
		}
		base, err := config.baseURL(address)
		if err != nil {
			return nil, err
		}
		c.nodes = append(c.nodes, &node{base: base, role: newRole(), dialer: newDialer()})
	}
	if len(c.nodes) == 0 {
		return nil, errors.New("no node address is given: set Config.Addresses, for example to 127.0.0.1:3001")
	}
	if c.fixedTimeout = c.timeout > 0; !c.fixedTimeout {
		c.timeout = cmp.Or(max(0, config.StallTimeout), 10*time.Second)
	}
	c.sessions.opening, c.sessions.handover = make(chan struct{}, maxOpening), make(chan *session)
	if config.Token != "" {
		c.authorization = "Bearer " + config.Token
	}
	c.open, c.stop = context.WithCancelCause(context.Background())
	tcp := &net.Dialer{Timeout: connectTimeout}
	c.http = &http.Client{
		Transport: &http.Transport{
			Proxy:               http.ProxyFromEnvironment,
			DialContext:         paced(net.DefaultResolver.LookupIPAddr, tcp.DialContext),
			TLSClientConfig:     config.TLS.Clone(), // net/http changes it
			TLSHandshakeTimeout: handshakeTimeout,
			MaxIdleConnsPerHost: math.MaxInt, // keep all connections that were in use at the same time
			// Less than the server's idle timeout, so that the server does not close a
			// connection just when the client reuses it.
			IdleConnTimeout: time.Minute,
			// Enough for most batches, so that each needs one system call.
			WriteBufferSize:   16 << 10,
			ReadBufferSize:    16 << 10,
			ForceAttemptHTTP2: true,
			// Otherwise, all later requests would use a connection that a firewall has forgotten.
			HTTP2: &http.HTTP2Config{SendPingTimeout: silence},
			// After this time, a large body is sent unasked.
			ExpectContinueTimeout: time.Second,
		},
		// The API never redirects, so a redirect comes from something else, and is an
		// error.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return c, nil
}

// baseURL returns the common prefix of all URLs of a node.
func (c Config) baseURL(address string) (string, error) {
	text := address
	if !strings.Contains(text, "://") {
		scheme := "http://"
		if c.TLS != nil {
			scheme = "https://"
		}
		text = scheme + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("invalid node address %q: want host:port or http://host:port", address)
	}
	if c.Token != "" && u.Scheme == "http" && !isLoopback(u.Hostname()) {
		return "", fmt.Errorf("the token would be sent to %s without encryption: use TLS, and an address with https", u.Host)
	}
	return strings.TrimSuffix(u.String(), "/"), nil
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

// Item is the result of a read.
type Item struct {
	Key, Value []byte
	// Revision is the log index of the last write of the key.
	Revision uint64
	// Applied is the index of the last log entry that the value reflects.
	Applied uint64
	// Session is the session that the key belongs to, or 0. Lists contain it only with
	// ListOptions.Sessions.
	Session uint64
	// TTL is the remaining time of a key that was written with a ttl, and 0 for other keys. Only
	// watches and lists with ListOptions.Sessions contain it.
	TTL time.Duration
}

// Get reads a key. The read is linearizable: it reflects every write that any node
// acknowledged before the call.
//
// It fails with ErrNotFound if the key does not exist, but still sets Item.Applied. To wait for the key,
// pass that to [Client.Watch].
func (c *Client) Get(ctx context.Context, key []byte) (Item, error) {
	return c.get(ctx, request{method: http.MethodGet, key: key, forLeader: true}, key)
}

// GetStale reads a key from the local state of one node. It works without a leader, but
// may miss recent writes.
func (c *Client) GetStale(ctx context.Context, key []byte) (Item, error) {
	return c.get(ctx, request{method: http.MethodGet, path: keyPath(key) + "?consistency=stale"}, key)
}

// GetMinRevision is like GetStale, but the node first waits until its state contains
// the write with the given revision. To get read-your-writes and monotonic reads on any
// node, even without a leader, pass the highest revision that you have written or seen
// in Item.Applied.
func (c *Client) GetMinRevision(ctx context.Context, key []byte, revision uint64) (Item, error) {
	query := "?consistency=stale&min_revision=" + strconv.FormatUint(revision, 10)
	return c.get(ctx, request{method: http.MethodGet, path: keyPath(key) + query, lane: waitingLane}, key)
}

func (c *Client) get(ctx context.Context, r request, key []byte) (Item, error) {
	answer, err := c.do(ctx, r)
	if failed, ok := errors.AsType[*Error](err); ok && failed.Kind == ErrNotFound {
		return Item{Applied: failed.applied}, err
	}
	if err != nil {
		return Item{}, err
	}
	if result := answer.result; result != nil {
		return Item{Key: key, Value: valueOf(result), Revision: result.Revision, Applied: result.AppliedIndex, Session: result.Session}, nil
	}
	item := Item{Key: key, Value: answer.body}
	var errs [3]error
	item.Revision, errs[0] = parseETag(answer.header.Get("ETag"))
	item.Applied, errs[1] = strconv.ParseUint(answer.header.Get(wire.HeaderAppliedIndex), 10, 64)
	item.Session, errs[2] = strconv.ParseUint(cmp.Or(answer.header.Get(wire.HeaderSession), "0"), 10, 64)
	if err := cmp.Or(errs[:]...); err != nil {
		return Item{}, answer.malformed(err)
	}
	return item, nil
}

// Put writes a key and returns its new revision.
func (c *Client) Put(ctx context.Context, key, value []byte) (revision uint64, err error) {
	return c.write(ctx, request{method: http.MethodPut, key: key, body: value, contentType: octetStream})
}

// CompareAndSet writes a key if it has the expected revision; 0 means that the key must
// not exist. Otherwise it fails with ErrConflict, and Error.Problem.Revision is the
// current revision.
func (c *Client) CompareAndSet(ctx context.Context, key []byte, expected uint64, value []byte) (revision uint64, err error) {
	return c.write(ctx, request{method: http.MethodPut, key: key, expected: &expected, body: value, contentType: octetStream})
}

// Delete deletes a key and returns the log index of this write. It fails with
// ErrNotFound if the key does not exist.
func (c *Client) Delete(ctx context.Context, key []byte) (revision uint64, err error) {
	return c.write(ctx, request{method: http.MethodDelete, key: key})
}

// CompareAndDelete deletes a key if it has the expected revision, which must not be 0.
// Otherwise it fails with ErrConflict.
func (c *Client) CompareAndDelete(ctx context.Context, key []byte, expected uint64) (revision uint64, err error) {
	return c.write(ctx, request{method: http.MethodDelete, key: key, expected: &expected})
}

func (c *Client) write(ctx context.Context, r request) (uint64, error) {
	r.writes, r.forLeader = true, true
	answer, err := c.do(ctx, r)
	if err != nil {
		return 0, err
	}
	if answer.result != nil {
		return answer.result.Revision, nil
	}
	result, err := decodeJSON(answer, func(result wire.Revision) bool { return result.Revision != 0 })
	return result.Revision, err
}

// Status returns the cluster status as one node sees it.
func (c *Client) Status(ctx context.Context) (wire.ClusterStatus, error) {
	r := request{method: http.MethodGet, path: "/api/cluster", alwaysSucceeds: true}
	status, err := requestJSON(ctx, c, r, func(status wire.ClusterStatus) bool { return status.NodeID != 0 })
	if status.LeaderID != 0 {
		c.learnCluster(status.ClusterID)
	}
	return status, err
}

// View returns an overview of the cluster for operators, which one node has made from
// the reports of all nodes.
func (c *Client) View(ctx context.Context) (wire.Overview, error) {
	r := request{method: http.MethodGet, path: "/api/view", alwaysSucceeds: true}
	overview, err := requestJSON(ctx, c, r, func(overview wire.Overview) bool { return overview.NodeID != 0 })
	if overview.LeaderID != 0 {
		c.learnCluster(overview.ClusterID)
	}
	return overview, err
}

// Metrics returns the metrics of one node in the text format of Prometheus.
func (c *Client) Metrics(ctx context.Context) ([]byte, error) {
	answer, err := c.do(ctx, request{method: http.MethodGet, path: "/metrics", alwaysSucceeds: true})
	if err != nil {
		return nil, err
	}
	return answer.body, nil
}

// requestJSON sends a request and parses the JSON response, like decodeJSON.
func requestJSON[T any](ctx context.Context, c *Client, r request, isValid func(T) bool) (none T, _ error) {
	answer, err := c.do(ctx, r)
	if err != nil {
		return none, err
	}
	return decodeJSON(answer, isValid)
}

// decodeJSON parses a JSON response. If isValid rejects the result, the response did not
// come from this API.
func decodeJSON[T any](answer *answer, isValid func(T) bool) (T, error) {
	var result, none T
	if err := json.Unmarshal(answer.body, &result); err != nil || !isValid(result) {
		return none, answer.malformed(err)
	}
	return result, nil
}

const octetStream = "application/octet-stream"

func keyPath(key []byte) string { return "/api/kv/" + url.PathEscape(string(key)) }

func etag(revision uint64) string { return `"` + strconv.FormatUint(revision, 10) + `"` }

// parseETag accepts a weak tag, too: a proxy that compresses a response weakens its tag.
func parseETag(tag string) (uint64, error) {
	return strconv.ParseUint(strings.Trim(strings.TrimPrefix(tag, "W/"), `"`), 10, 64)
}
