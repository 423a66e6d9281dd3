package cluster

import (
	"context"
	"log/slog"
	"strings"
)

// The remedies in the messages of all parts name the flags and commands of balsa, and some arrive
// from other nodes. For the user of a Replica, fieldNames replaces those with the names in Go.
var fieldNames = strings.NewReplacer(
	"run `balsa recover` with the --id and --data-dir of this node, which shows what can be saved", `call Restore with this data directory or a backup: see "A lost majority" in docs/use/embedding.md`,
	"run `balsa remove`", "call Replica.Remove",
	"run balsa remove", "call Replica.Remove for node",
	"balsa status shows on each node what to do", "if both should exist, give each a different Config.Gossip.Cluster; "+
		"if one was created by mistake, start its nodes with a new Config.DataDir, and with Config.Seeds of the other",
	"on its disk, or delete keys", "on its disk",
	"read the key or", "read the state or",
	"delete keys, or free", "free",
	"accepts only deletions", "accepts no commands",
	"Config.Gossip.Bind", "Config.GossipAddr",
	" --id", " Config.ID",
	" --data-dir", " Config.DataDir",
	" --seed-gossip-addrs", " Config.Seeds",
	" --bootstrap-expect", " Config.BootstrapExpect",
	" --cluster-name", " Config.Gossip.Cluster",
	" --advertise-gossip-addr", " Config.Gossip.Advertise",
	" --storage-quota", " its quota",
	" --certs-dir", " Config.RPC.TLS and Config.Gossip.Keys",
)

// rewordedError is an error whose text has fieldNames.
type rewordedError struct{ err error }

func (e rewordedError) Error() string { return fieldNames.Replace(e.err.Error()) }
func (e rewordedError) Unwrap() error { return e.err }

// rewordingHandler logs with fieldNames. It does not embed the next handler, because an inherited
// WithGroup would return one that does not reword.
type rewordingHandler struct{ next slog.Handler }

func (h rewordingHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

func (h rewordingHandler) Handle(ctx context.Context, r slog.Record) error {
	reworded := slog.NewRecord(r.Time, r.Level, fieldNames.Replace(r.Message), r.PC)
	for a := range r.Attrs {
		switch v := a.Value.Any().(type) {
		case error:
			a.Value = slog.AnyValue(rewordedError{v})
		case string:
			a.Value = slog.StringValue(fieldNames.Replace(v))
		}
		reworded.AddAttrs(a)
	}
	return h.next.Handle(ctx, reworded)
}

func (h rewordingHandler) WithGroup(name string) slog.Handler {
	return rewordingHandler{h.next.WithGroup(name)}
}

func (h rewordingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return rewordingHandler{h.next.WithAttrs(attrs)}
}
