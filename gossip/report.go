package gossip

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

const (
	// cleanupInterval is how often expired entries are removed from the table.
	cleanupInterval = 5 * time.Second
	// reportPause is the minimum time between two reports. When hundreds of nodes
	// start, each of them is a change.
	reportPause = time.Second
)

// reportLoop checks and logs the changes of the view until ctx ends. The callbacks do
// neither, because they would block memberlist.
func (g *Gossip) reportLoop(ctx context.Context) {
	changed, stop := g.Watch()
	defer stop()
	ticker := time.NewTicker(cleanupInterval)
	defer ticker.Stop()
	r := reporter{log: g.log, self: g.config.InstanceID}
	for {
		r.report(g.Members(), g.Conflicts())
		select {
		case <-changed:
		case <-ticker.C:
			g.view.removeExpired()
		case <-ctx.Done():
			return
		}
		g.checkClaims(ctx)
		select {
		case <-time.After(reportPause):
		case <-ctx.Done():
			return
		}
	}
}

// reporter logs the difference between the current state and what it has logged before.
type reporter struct {
	log       *slog.Logger
	self      UUID
	members   map[UUID]Member // by data directory
	conflicts map[conflictKey]Conflict
}

func (r *reporter) report(members []Member, conflicts []Conflict) {
	known := make(map[UUID]Member, len(members))
	for _, m := range members {
		known[m.InstanceID] = m
		if m.InstanceID != r.self {
			r.reportMember(r.members[m.InstanceID], m)
		}
	}
	r.members = known

	seen := make(map[conflictKey]Conflict, len(conflicts))
	for _, c := range conflicts {
		key := conflictKey{c.Kind, c.Addr}
		seen[key] = c
		if _, told := r.conflicts[key]; !told {
			r.log.Error("gossip: "+c.Message, "conflict", string(c.Kind))
		}
	}
	for key, c := range r.conflicts {
		if _, lasts := seen[key]; !lasts {
			r.log.Info("gossip: conflict no longer seen", "conflict", string(c.Kind), "addr", c.Addr)
		}
	}
	r.conflicts = seen
}

func (r *reporter) reportMember(before, now Member) {
	if before.Status == now.Status && before.RPCAddr == now.RPCAddr {
		return
	}
	attrs := []any{"node", now.ID, "name", now.Name, "rpc", now.RPCAddr, "gossip", now.GossipAddr}
	switch now.Status {
	case StatusAlive:
		r.log.Info("gossip: node is considered alive", append(attrs, "instance", now.InstanceID)...)
	case StatusDead:
		r.log.Warn("gossip: node does not answer and is considered dead; check its process and the network", attrs...)
	case StatusLeft:
		r.log.Info("gossip: node has left", attrs...)
	}
}

// logWriter forwards memberlist's log lines to a [slog.Logger], with their level.
//
// Many of these lines are caused by received packets, so any process that can reach the
// gossip port could fill the disk with them. Lines above the debug level are therefore
// rate-limited.
type logWriter struct {
	log *slog.Logger

	mu      sync.Mutex
	tokens  float64   // lines that may be written now
	at      time.Time // the last update of tokens
	dropped int
}

const (
	logBurst     = 20.0 // lines at once
	logPerSecond = 1.0  // lines per second on average
	maxLogLine   = 512  // bytes
)

func newLogWriter(log *slog.Logger) *logWriter {
	return &logWriter{log: log, tokens: logBurst, at: time.Now()}
}

// ownReports lists the beginnings of lines that are logged at debug level only. This package
// reports rejected nodes, failed attempts to join and dead nodes once and more clearly. After a
// restart, memberlist also looks for the previous run, until it declares that run dead.
// Refuting is normal then, while others still suspect the node. Without a network, no packet can
// be sent, and each would be an error.
var ownReports = []string{
	"Failed to send ",
	"Refuting ",
	"Push/Pull with ",
	"ignoring alive message for",
	"failed to join",
	"Got ping for unexpected node",
	"Failed fallback TCP ping",
	"Suspect ",
	"Marking ",
}

// Write forwards one line of memberlist's log, such as
//
//	[WARN] memberlist: Refuting a suspect message (from: n2)
func (w *logWriter) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line[:min(len(line), maxLogLine)]))
	level := slog.LevelInfo
	if tag, rest, ok := strings.Cut(text, "] "); ok && strings.HasPrefix(tag, "[") {
		level, text = levelOf(tag[1:]), rest
	}
	text = strings.TrimPrefix(text, "memberlist: ")
	for _, prefix := range ownReports {
		if strings.HasPrefix(text, prefix) {
			level = slog.LevelDebug
		}
	}
	if strings.HasPrefix(text, "failed to receive and remove the stream label header") ||
		strings.HasPrefix(text, `discarding stream with unacceptable label ""`) {
		level = slog.LevelDebug // a health check or a port scan: every node begins with a label
	}
	if strings.Contains(text, "gossip key") {
		level = slog.LevelDebug // reported by ConflictKey
	}
	if strings.HasSuffix(text, net.ErrClosed.Error()) {
		level = slog.LevelDebug // this node is stopping: nothing else closes its sockets
	}
	if strings.Contains(text, "i/o timeout from=") {
		level = slog.LevelDebug // a node has stalled during an exchange; if that lasts, it is reported as dead
	}
	ctx := context.Background()
	if !w.log.Enabled(ctx, level) {
		return len(line), nil
	}
	var attrs []any
	if level > slog.LevelDebug {
		dropped, ok := w.allow()
		if !ok {
			return len(line), nil
		}
		if dropped > 0 {
			attrs = append(attrs, "lines_dropped_before", dropped)
		}
	}
	w.log.Log(ctx, level, "memberlist: "+text, attrs...)
	return len(line), nil
}

// allow reports whether one more line may be written, and how many were dropped since
// the last one.
func (w *logWriter) allow() (dropped int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.tokens = min(logBurst, w.tokens+now.Sub(w.at).Seconds()*logPerSecond)
	w.at = now
	if w.tokens < 1 {
		w.dropped++
		return 0, false
	}
	w.tokens--
	dropped, w.dropped = w.dropped, 0
	return dropped, true
}

func levelOf(tag string) slog.Level {
	switch tag {
	case "DEBUG":
		return slog.LevelDebug
	case "WARN":
		return slog.LevelWarn
	case "ERR", "ERROR":
		return slog.LevelError
	}
	return slog.LevelInfo
}
