package cli

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"balsa/api"
)

const (
	// maxRepeats is how many lines with the same message a log may contain in each
	// repeatInterval. Once there were more, it is one.
	maxRepeats     = 20
	repeatInterval = time.Minute
	// maxMessages limits the memory for different messages.
	maxMessages = 1000
)

// repeatLimiter is a handler that omits lines if the same message is logged again and again,
// whatever its attributes. Most code logs only changes. But a disk that hangs, or a request that
// fails and is repeated, would hide the lines about the cause. Debug messages are never omitted, nor are
// the requests of administrators.
type repeatLimiter struct {
	slog.Handler
	messages *messageCounts
}

// messageCounts counts the lines of each message.
type messageCounts struct {
	mu sync.Mutex
	of map[string]*messageCount
}

type messageCount struct {
	since          time.Time
	lines, omitted int
}

func newRepeatLimiter(h slog.Handler) repeatLimiter {
	return repeatLimiter{h, &messageCounts{of: map[string]*messageCount{}}}
}

// Handle implements [slog.Handler].
func (l repeatLimiter) Handle(ctx context.Context, r slog.Record) error {
	if r.Level > slog.LevelDebug && r.Message != api.AuditMessage {
		omitted, ok := l.messages.add(r.Message, r.Time)
		if !ok {
			return nil
		}
		if omitted > 0 {
			r = r.Clone()
			r.AddAttrs(slog.Int("omitted_before", omitted))
		}
	}
	return l.Handler.Handle(ctx, r)
}

// WithAttrs implements [slog.Handler].
func (l repeatLimiter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return repeatLimiter{l.Handler.WithAttrs(attrs), l.messages}
}

// WithGroup implements [slog.Handler].
func (l repeatLimiter) WithGroup(name string) slog.Handler {
	return repeatLimiter{l.Handler.WithGroup(name), l.messages}
}

// add reports whether to log a message now, and how many of its lines were omitted before.
func (m *messageCounts) add(message string, now time.Time) (omitted int, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.of[message]
	if c == nil {
		if len(m.of) >= maxMessages {
			clear(m.of)
		}
		c = &messageCount{since: now}
		m.of[message] = c
	}
	if now.Sub(c.since) >= repeatInterval {
		omitted = c.omitted
		*c = messageCount{since: now}
		if omitted > 0 {
			c.lines = maxRepeats - 1
		}
	}
	if c.lines == maxRepeats {
		c.omitted++
		return 0, false
	}
	c.lines++
	return omitted, true
}
