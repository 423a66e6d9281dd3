package api

import (
	"cmp"
	"log/slog"
	"net/http"
	"time"

	"balsa/api/access"
	"balsa/kv"
)

// DefaultRequestTimeout is the default of Config.RequestTimeout. It leaves time for
// several elections.
const DefaultRequestTimeout = 5 * time.Second

// Config configures the API. Store and Cluster are required; every other field has a
// default.
type Config struct {
	// Store returns the replicated store. It fails with a [*wire.Problem] of type
	// NotAMember until this node is a member of a cluster.
	Store func() (Store, error)
	// Cluster reports the state of the cluster and changes its membership.
	Cluster Cluster
	// ClusterID returns the ID of the cluster, or "" as long as Store fails. It is called for
	// every request. If it is nil, the node neither sends nor checks the header Balsa-Cluster.
	ClusterID func() string
	// Leader returns the ID of the leader that this node knows, or 0. It is called for
	// every request to a key, so it must be cheap. If it is nil, responses have no
	// Balsa-Leader header.
	Leader func() uint64
	// LeaderContact reports whether this node has heard from a leader since its start.
	// Until then, every response has the header Balsa-Leader-Contact. Nil means that it
	// has.
	LeaderContact func() bool
	// Access contains the clients and their rights. Nil means that every client may do
	// everything.
	Access *access.File
	// NodeID is the ID of this node. Every response carries it.
	NodeID uint64
	// Version is the version of the program, for the OpenAPI document. Default "dev".
	Version string
	// MaxKeyBytes and MaxValueBytes limit the size of request bodies. They should equal
	// the limits of Store. Default [kv.MaxKey] and [kv.DefaultMaxValue].
	MaxKeyBytes, MaxValueBytes int
	// RequestTimeout limits how long a request may wait for the cluster, on all nodes
	// together: the layers below set no deadline of their own. Default
	// [DefaultRequestTimeout].
	RequestTimeout time.Duration
	// MaxBodyMemory limits the total length of the bodies of requests and responses that are
	// in memory at the same time. If it is exceeded, clients that have stalled lose their
	// requests, and further requests fail with "busy". The memory in use is a small multiple
	// of it. A write in JSON that is longer fails with "too-large". Default 32 MiB, or more
	// if a single body can be that long.
	MaxBodyMemory int64
	// MaxWatches limits the open watches. Set it to half of Limits.MaxConnections, so that
	// they leave connections for other requests. A watch with a large header or with many keys
	// counts as several. Default half of [DefaultMaxConnections].
	MaxWatches int
	// AllowedHosts are additional host names, without a port, that requests over the
	// loopback interface may use; localhost and IP addresses are always allowed. A
	// reverse proxy on the same machine needs them if it forwards the Host header of
	// its clients. If the list includes "!*", other names are rejected on all
	// interfaces. That protects a container whose port is published on the loopback interface.
	AllowedHosts []string
	// AllowedOrigins are the origins whose web pages may use the API, such as
	// https://app.example.com. One that [CheckOrigin] refuses allows nothing.
	AllowedOrigins []string
	// OnRequest is called after each request to an operation of the OpenAPI document, with
	// the ID of the operation, the HTTP status and the time that it took. It must be fast.
	// Nil does nothing.
	OnRequest func(operation string, status int, took time.Duration)
	// Metrics serves GET /metrics. If it is nil, that path does not exist.
	Metrics http.Handler
	// Logger receives unexpected errors and, at debug level, an access log. Nil
	// discards both.
	Logger *slog.Logger
	// LogLevel is the minimum level of Logger, which clients can change.
	LogLevel *slog.LevelVar
}

func (c Config) withDefaults() Config {
	c.Version = cmp.Or(c.Version, "dev")
	c.MaxKeyBytes = cmp.Or(c.MaxKeyBytes, kv.MaxKey)
	c.MaxValueBytes = cmp.Or(c.MaxValueBytes, kv.DefaultMaxValue)
	c.RequestTimeout = cmp.Or(c.RequestTimeout, DefaultRequestTimeout)
	c.MaxBodyMemory = cmp.Or(c.MaxBodyMemory, max(32<<20, 2*c.maxJSONBody()))
	c.MaxWatches = cmp.Or(c.MaxWatches, DefaultMaxConnections/2)
	if c.OnRequest == nil {
		c.OnRequest = func(string, int, time.Duration) {}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.LogLevel == nil {
		c.LogLevel = new(slog.LevelVar)
	}
	return c
}

// maxRawBody is the longest body that PUT /api/kv/{key} reads.
func (c Config) maxRawBody() int64 { return int64(c.MaxValueBytes) }

// maxJSONBody is the longest body that POST /api/write reads. JSON needs at most six
// bytes for one byte of text (\u0001).
func (c Config) maxJSONBody() int64 {
	const syntax = 1 << 10
	return 6*int64(c.MaxKeyBytes+c.MaxValueBytes) + syntax
}
