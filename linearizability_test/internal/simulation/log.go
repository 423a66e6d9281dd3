package simulation

import (
	"context"
	"log/slog"
	"strings"

	"balsa/raft"
)

// handler writes the log messages of a server into the log of the run, and tells the
// checker about new leaders.
type handler struct {
	p     *process
	attrs string
}

func (h *handler) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

func (h *handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	for _, a := range attrs {
		with.attrs += " " + a.String()
	}
	return &with
}

func (h *handler) WithGroup(string) slog.Handler { return h }

func (h *handler) Handle(_ context.Context, r slog.Record) error {
	if h.p.stopped.Load() {
		return nil
	}
	line := r.Message + h.attrs
	isElected := strings.HasPrefix(r.Message, "raft: is leader")
	r.Attrs(func(a slog.Attr) bool {
		if term, ok := a.Value.Any().(raft.Term); ok && isElected {
			h.p.w.checker.leads(h.p.id, term)
		}
		line += " " + a.String()
		return true
	})
	h.p.w.logf("n%d: %s", h.p.id, line)
	if isElected {
		h.p.w.elected(h.p)
	}
	return nil
}
