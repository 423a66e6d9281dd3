package cli

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/lmittmann/tint"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"balsa/cmd/internal/flagvalue"
	"balsa/cmd/internal/logqueue"
)

// colorMode is the value of a flag that turns colours on or off.
type colorMode = string

const (
	colorAuto   colorMode = "auto"
	colorAlways colorMode = "always"
	colorNever  colorMode = "never"
)

func colorFlag(flags *pflag.FlagSet, mode *colorMode, name, what string) {
	flagvalue.AddChoice(flags, mode, name, "colour "+what+"; auto: only on a terminal, and not if $NO_COLOR is set",
		colorAuto, colorAlways, colorNever)
}

// colored reports whether output to w is coloured.
func colored(mode colorMode, w io.Writer) bool {
	switch mode {
	case colorAlways:
		return true
	case colorNever:
		return false
	}
	return isTerminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

func isTerminal(w any) bool {
	f, ok := w.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(f.Fd()))
}

// logSettings are the flags that configure the log.
type logSettings struct {
	level, format string
	color         colorMode
}

const (
	logText = "text"
	logJSON = "json"
)

func (s *logSettings) addFlags(flags *pflag.FlagSet) {
	flagvalue.AddChoice(flags, &s.level, "log-level", "minimum level of messages to log", "info", "debug", "warn", "error")
	flagvalue.AddChoice(flags, &s.format, "log-format", "format of the log, which goes to stderr", logText, logJSON)
	colorFlag(flags, &s.color, "log-color", "the log, and print only the time of day")
}

// handler returns a handler that writes to w. A coloured log is read on a terminal while the
// node runs, so the time of day is enough. Other logs may be stored, so their times include the
// date and the time zone.
func (s *logSettings) handler(w io.Writer, level slog.Leveler, color bool) slog.Handler {
	if s.format == logJSON {
		return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level})
	}
	options := &tint.Options{Level: level, NoColor: true, TimeFormat: "2006-01-02T15:04:05.000Z07:00"}
	if color {
		options.NoColor, options.TimeFormat = false, time.TimeOnly+".000"
		options.ReplaceAttr = withoutEscapeCodes
	}
	return tint.NewTextHandler(w, options)
}

// logger returns a logger that writes to w.
func (s *logSettings) logger(w io.Writer) *slog.Logger {
	return slog.New(s.handler(w, s.minimum(), colored(s.color, w)))
}

func (s *logSettings) minimum() (level slog.Level) {
	_ = level.UnmarshalText([]byte(s.level)) // --log-level accepts only valid levels
	return level
}

// nodeLog is the log of a running node, which never waits for the reader of the log.
type nodeLog struct {
	*slog.Logger
	// level can be changed while the node runs.
	level *slog.LevelVar
	lines *logqueue.Queue
	out   io.Writer
}

// open returns a log that writes to out. Close its lines at the end.
func (s *logSettings) open(out io.Writer) *nodeLog {
	level, color := new(slog.LevelVar), colored(s.color, out)
	level.Set(s.minimum())
	lines := logqueue.New(out, func(dropped uint64) []byte {
		var notice bytes.Buffer
		slog.New(s.handler(&notice, slog.LevelWarn, color)).Warn("log lines are missing here, because nothing read the log or not fast enough", "lines", dropped)
		return notice.Bytes()
	})
	return &nodeLog{slog.New(newRepeatLimiter(s.handler(lines, level, color))), level, lines, out}
}

// fatal ends the process. The message is the last line of the log.
func (l *nodeLog) fatal(message string) {
	l.lines.Close()
	printError(logqueue.LastWords{Out: l.out}, errors.New(message), outputText)
	os.Exit(exitError)
}
