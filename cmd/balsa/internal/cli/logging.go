package cli

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/lmittmann/tint"
	"github.com/spf13/cobra"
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

const logFormatFlag = "log-format"

func (s *logSettings) addFlags(flags *pflag.FlagSet) {
	flagvalue.AddChoice(flags, &s.level, "log-level", "minimum level of messages to log", "info", "debug", "warn", "error")
	flagvalue.AddChoice(flags, &s.format, logFormatFlag, "format of the log, which goes to stderr", logText, logJSON)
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
	// format is the value of --log-format.
	format string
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
	return &nodeLog{slog.New(newRepeatLimiter(s.handler(lines, level, color))), level, lines, out, s.format}
}

// fatal ends the process. The message is the last line of the log.
func (l *nodeLog) fatal(message string) {
	l.lines.Close()
	printMessage(logqueue.LastWords{Out: l.out}, l.format, slog.LevelError, message)
	os.Exit(exitError)
}

// printMessage prints a message that bypasses the log, such as the reason for an exit. It goes to the same
// stream, so it is a line of JSON if the log's lines are.
func printMessage(w io.Writer, logFormat string, level slog.Level, message string) {
	if logFormat != logJSON {
		notice(w, "%s", message)
		return
	}
	slog.New(slog.NewJSONHandler(w, nil)).Log(context.Background(), level, oneLine(message))
}

// logFormatOf returns the --log-format of a command, or "" if it has no log. It also looks at the arguments and
// the environment, because an invalid setting may have kept the command from reading them.
func logFormatOf(cmd *cobra.Command, args []string) string {
	f := cmd.Flags().Lookup(logFormatFlag)
	if f == nil {
		return ""
	}
	variable := strings.ToLower(strings.TrimSpace(os.Getenv(f.Annotations[variableAnnotation][0])))
	if f.Changed {
		variable = ""
	}
	return cmp.Or(flagvalue.FindChoice(args, logFormatFlag), variable, f.Value.String())
}
