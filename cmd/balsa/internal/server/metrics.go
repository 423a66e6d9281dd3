package server

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"balsa/cmd/balsa/internal/overview"
	"balsa/raft"
	"balsa/raft/node"
)

// metrics contains the Prometheus metrics of a server.
type metrics struct {
	registry      *prometheus.Registry
	proposals     *prometheus.CounterVec
	outcomes      proposalCounters // the children of proposals
	requests      *prometheus.HistogramVec
	syncs         prometheus.Histogram
	leaderChanges prometheus.Counter
	log           *slog.Logger

	// leaderTerm is the last term in which this node has seen a leader. Only watch uses it.
	leaderTerm raft.Term
	// disk and keys are the last results of watchDisk and watchKeys, or nil.
	disk atomic.Pointer[diskUsage]
	keys atomic.Pointer[int]
}

// latencyBuckets are the upper bounds of the histograms in seconds. They include the default
// election timeout, and the timeout of a request.
var latencyBuckets = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .3, 1, 2.5, 5, 10}

func newMetrics(s *server) *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		proposals: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "balsa_raft_proposals_total",
			Help: "Commands proposed on this node, by outcome.",
		}, []string{"outcome"}),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "balsa_http_request_duration_seconds",
			Help: "Duration of API requests, by operation of the OpenAPI document and HTTP status. " +
				"503 means that nothing was written, 504 that the outcome is unknown. Watches last as long as their clients want.",
			Buckets: latencyBuckets,
		}, []string{"operation", "code"}),
		syncs: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "balsa_log_sync_duration_seconds",
			Help: "Duration of the synced writes to the log and to log.marker. " +
				"Each write of a client waits for them on a majority of the voters.",
			Buckets: latencyBuckets,
		}),
		leaderChanges: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "balsa_raft_leader_changes_total",
			Help: "Leaders that this node has followed or been since its start, each counted once for each of its terms.",
		}),
		log: s.log,
	}
	m.requests.WithLabelValues("backup", "200") // so that the alert for missing backups sees the first one
	build := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "balsa_build_info",
		Help:        "Always 1; the label contains the version of the program.",
		ConstLabels: prometheus.Labels{"version": s.cfg.Version},
	}, func() float64 { return 1 })
	m.registry.MustRegister(build, m.proposals, m.requests, m.syncs, m.leaderChanges, collector{s},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// maxScrapes limits the requests for metrics that are served at the same time, because each has all of
// them in memory. Further ones get 503.
const maxScrapes = 64

// handler returns the handler that serves the metrics.
func (m *metrics) handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{
		ErrorLog:            slog.NewLogLogger(m.log.Handler(), slog.LevelWarn),
		MaxRequestsInFlight: maxScrapes,
	})
}

// observeRequest records a request to the API.
func (m *metrics) observeRequest(operation string, status int, took time.Duration) {
	m.requests.WithLabelValues(operation, strconv.Itoa(status)).Observe(took.Seconds())
}

// observeLeader counts the leaders. There is at most one in each term.
func (m *metrics) observeLeader(status raft.Status) {
	if status.Leader != raft.None && status.CurrentTerm > m.leaderTerm {
		m.leaderTerm = status.CurrentTerm
		m.leaderChanges.Inc()
	}
}

// addProposalCounters must be called before the first proposal.
func (m *metrics) addProposalCounters() {
	counted := &m.outcomes
	for _, outcome := range []struct {
		label string
		field *prometheus.Counter
	}{
		{"applied", &counted.applied},
		{"not_leader", &counted.notLeader},
		{"busy", &counted.busy},
		{"dropped", &counted.dropped},
		{"unknown", &counted.unknown},
		{"stopped", &counted.stopped},
	} {
		*outcome.field = m.proposals.WithLabelValues(outcome.label)
	}
}

// observeProposal counts a proposal by its outcome.
func (m *metrics) observeProposal(err error) { m.outcomes.counter(err).Inc() }

// proposalCounters saves looking up a label for each proposal.
type proposalCounters struct {
	applied, notLeader, busy, dropped, unknown, stopped prometheus.Counter
}

func (c *proposalCounters) counter(err error) prometheus.Counter {
	switch {
	case err == nil:
		return c.applied
	case errors.Is(err, node.ErrOutcomeUnknown): // must come first, because it wraps its cause
		return c.unknown
	case errors.Is(err, raft.ErrBusy):
		return c.busy
	case errors.Is(err, node.ErrDropped):
		return c.dropped
	case errors.Is(err, node.ErrStopped):
		return c.stopped
	}
	return c.notLeader
}

// collector exports the statistics that the parts of a server maintain.
type collector struct{ *server }

var roles = []raft.Role{raft.Follower, raft.PreCandidate, raft.Candidate, raft.Leader}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("balsa_"+name, help, labels, nil)
}

var (
	ready             = desc("ready", "1 if this node can serve linearizable reads and is not recovering lost log entries, like /readyz.")
	failuresTolerated = desc("failures_tolerated", "Only on the leader: how many more voters can fail before writes stop, as in balsa status.")

	storageSize      = desc("storage_size_bytes", "Size of all files in the data directory.")
	storageFull      = desc("storage_full", "1 while this node has no room for more data, because its disk is nearly full or its store has reached --storage-quota.")
	storageAvailable = desc("storage_available_bytes", "Free space on the disk of the data directory.")

	raftVoters     = desc("raft_voters", "Number of voters.")
	raftRole       = desc("raft_role", "1 for the current role of this node, 0 for the other roles.", "role")
	raftTerm       = desc("raft_term", "The current term.")
	raftHasLeader  = desc("raft_has_leader", "1 if this node knows a leader.")
	raftCommit     = desc("raft_commit_index", "Index of the last log entry known to be committed.")
	raftApplied    = desc("raft_applied_index", "Index of the last log entry applied to the state.")
	raftLast       = desc("raft_last_index", "Index of the last log entry.")
	raftWriting    = desc("raft_oldest_write_seconds", "Age of the oldest write to the log that is still in progress. Many seconds mean that the disk is stalled.")
	raftRecovering = desc("raft_recovering", "1 while this node is recovering log entries that its disk lost.")
	raftDiverged   = desc("raft_diverged", "1 if the log of this node conflicts with the leader's. The node then neither serves requests nor votes.")
	raftMatch      = desc("raft_peer_match_index", "Only on the leader: index up to which the peer's log is known to match the leader's.", "peer")
	raftContact    = desc("raft_peer_last_contact_seconds", "Only on the leader: seconds since the peer last responded.", "peer")

	logSyncs       = desc("log_syncs_total", "Synced writes to the log. Concurrent writes of clients share them.")
	logMarkerSyncs = desc("log_marker_syncs_total", "Synced writes to log.marker, which reveals lost log entries.")
	logEntries     = desc("log_entries_total", "Entries written to the log.")
	logBytes       = desc("log_bytes_total", "Bytes written to the log.")

	rpcMessagesReceived = desc("rpc_messages_received_total", "Raft messages received.")
	rpcCallsReceived    = desc("rpc_calls_received_total", "Calls received that contained Raft messages.")
	rpcBytesReceived    = desc("rpc_bytes_received_total", "Bytes received in all calls.")
	rpcCommandsReceived = desc("rpc_commands_received_total", "Client commands forwarded to this node by other nodes.")
	rpcRefused          = desc("rpc_rejected_connections_total", "Incoming connections rejected in the handshake or closed after a protocol error.")
	rpcConnections      = desc("rpc_connections", "Open incoming connections from peers.")
	rpcMessagesSent     = desc("rpc_messages_sent_total", "Raft messages sent.", "peer")
	rpcCallsSent        = desc("rpc_calls_sent_total", "Calls sent that contained Raft messages.", "peer")
	rpcBytesSent        = desc("rpc_bytes_sent_total", "Bytes sent in calls that contained Raft messages.", "peer")
	rpcDropped          = desc("rpc_messages_dropped_total", "Raft messages dropped because the queue was full or the peer unreachable.", "peer")
	rpcConnects         = desc("rpc_connects_total", "Connections opened to the peer for Raft messages.", "peer")

	kvKeys     = desc("kv_keys", "Number of keys. With ten million keys, it can be 20 minutes old.")
	kvSessions = desc("kv_sessions", "Open sessions, which make retries of writes safe and own the keys that expire. Each key with a ttl has one.")

	kvExpiringSessions = desc("kv_expiring_sessions", "Keys and sessions with a ttl. At the limit, new such keys fail.")

	certificateExpiry = desc("certificate_expiry_timestamp_seconds", "Time at which the certificate of this node "+
		"or of one of its CAs expires, in seconds since 1970; +Inf if it has none.")
	certificateDue = desc("certificate_renewal_due", "1 if the certificate of this node or of one of its CAs "+
		"is in its last 30 days, and in the last quarter of its lifetime.")
	reloadFailed = desc("reload_failed", "1 while this node refuses to reload its certificates, gossip keys "+
		"or tokens, or ignores a part of its token file.")

	loggingDropped = desc("logging_dropped_lines_total", "Lines missing in the log of this process, because its reader was absent or too slow.")

	gossipMembers = desc("gossip_members", "Nodes known to gossip, by status.", "status")
)

// Describe implements [prometheus.Collector]. It sends nothing, because the set of metrics
// depends on the role of the node.
func (c collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (c collector) Collect(out chan<- prometheus.Metric) {
	e := emitter{out}
	log := c.logStore.Stats()
	e.counter(logSyncs, log.Syncs)
	e.counter(logMarkerSyncs, log.MarkerSyncs)
	e.counter(logEntries, log.Entries)
	e.counter(logBytes, log.Bytes)
	e.counter(loggingDropped, c.cfg.DroppedLogLines())
	c.collectRPC(e)
	expiry := math.Inf(1)
	if c.certs != nil {
		expiry = float64(c.certs.Expires().Unix())
	}
	e.gauge(certificateExpiry, expiry)
	e.gauge(certificateDue, oneIf(len(c.expiryWarnings(time.Now())) > 0))
	e.gauge(reloadFailed, oneIf(len(c.reloadErrors()) > 0))

	byStatus := map[string]uint64{}
	for _, m := range c.gossip.Members() {
		byStatus[string(m.Status)]++
	}
	for status, n := range byStatus {
		e.gauge(gossipMembers, float64(n), status)
	}
	full, _ := c.full.Load().(string)
	e.gauge(storageFull, oneIf(full != ""))
	if disk := c.metrics.disk.Load(); disk != nil {
		e.gauge(storageSize, float64(disk.size))
		e.gauge(storageAvailable, float64(disk.available))
	}
	if keys := c.metrics.keys.Load(); keys != nil {
		e.gauge(kvKeys, float64(*keys))
	}
	e.gauge(raftDiverged, oneIf(c.diverged.Load() != nil))
	c.collectCluster(e)
	if m := c.member.Load(); m != nil {
		if sessions, err := m.state.Sessions(); err == nil {
			e.gauge(kvSessions, float64(sessions))
		}
		if open, _ := m.state.ExpiringSessions(); open >= 0 {
			e.gauge(kvExpiringSessions, float64(open))
		}
	}
}

func (c collector) collectRPC(e emitter) {
	stats := c.transport.Stats()
	e.counter(rpcMessagesReceived, stats.MessagesReceived)
	e.counter(rpcCallsReceived, stats.CallsReceived)
	e.counter(rpcBytesReceived, stats.BytesReceived)
	e.counter(rpcCommandsReceived, stats.CommandsReceived)
	e.counter(rpcRefused, stats.RefusedConnections)
	e.gauge(rpcConnections, float64(stats.Connections))
	for id, peer := range stats.Peers {
		label := label(id)
		e.counter(rpcMessagesSent, peer.MessagesSent, label)
		e.counter(rpcCallsSent, peer.CallsSent, label)
		e.counter(rpcBytesSent, peer.BytesSent, label)
		e.counter(rpcDropped, peer.MessagesDropped, label)
		e.counter(rpcConnects, peer.Connections, label)
	}
}

// scrapeTimeout bounds the wait for the Raft node during a scrape.
const scrapeTimeout = 2 * time.Second

// collectCluster exports the state of the Raft node and, if that leads, of the cluster.
func (c collector) collectCluster(e emitter) {
	m := c.member.Load()
	if m == nil {
		e.gauge(ready, 0)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	status, err := m.node.Status(ctx)
	if err != nil { // the node is stopping; the other metrics are still valid
		e.gauge(ready, 0)
		return
	}
	collectRaft(e, m.node, status)
	e.gauge(ready, oneIf(clusterView(c).Ready(ctx) == nil))
	if status.Role != raft.Leader {
		return
	}
	if in, err := c.survey(ctx); err == nil { // View would check the readiness again, and exceed the timeout
		e.gauge(failuresTolerated, float64(overview.Build(in).FailuresTolerated))
	}
}

func collectRaft(e emitter, n *node.Node, status raft.Status) {
	for _, role := range roles {
		e.gauge(raftRole, oneIf(role == status.Role), role.String())
	}
	e.gauge(raftVoters, float64(len(status.Configuration.Voters())))
	e.gauge(raftTerm, float64(status.CurrentTerm))
	e.gauge(raftHasLeader, oneIf(status.Leader != raft.None))
	e.gauge(raftCommit, float64(status.CommitIndex))
	e.gauge(raftApplied, float64(status.LastApplied))
	e.gauge(raftLast, float64(status.LastIndex))
	e.gauge(raftWriting, (time.Duration(status.TicksWriting) * n.TickInterval()).Seconds())
	e.gauge(raftRecovering, oneIf(status.RecoverTo != raft.EntryID{}))
	for _, peer := range status.Peers {
		e.gauge(raftMatch, float64(peer.MatchIndex), label(peer.ID))
		e.gauge(raftContact, (time.Duration(peer.TicksSinceReply) * n.TickInterval()).Seconds(), label(peer.ID))
	}
}

func label(id raft.NodeID) string { return strconv.FormatUint(uint64(id), 10) }

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// emitter sends metrics to Prometheus.
type emitter struct{ out chan<- prometheus.Metric }

func (e emitter) counter(d *prometheus.Desc, value uint64, labels ...string) {
	e.out <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
}

func (e emitter) gauge(d *prometheus.Desc, value float64, labels ...string) {
	e.out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}
