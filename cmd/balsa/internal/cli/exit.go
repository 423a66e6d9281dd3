package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/cli/supervise"
	"balsa/cmd/balsa/internal/server"
	"balsa/cmd/internal/checking"
	"balsa/cmd/internal/flagvalue"
)

// The exit codes of the process. Scripts depend on them.
const (
	exitOK             = 0
	exitError          = 1
	exitUsage          = 2
	exitNotFound       = 3
	exitConflict       = 4
	exitUnavailable    = 5
	exitOutcomeUnknown = 6
	exitRemoved        = 7

	// exitNoResult means that balsa check or balsa torture has no result. For these
	// commands, exitError means that the history or the cluster failed the check.
	exitNoResult = 2
)

const exitCodesHelp = `  0  success
  1  error
  2  invalid usage
  3  key or member not found
  4  conflict: the key has another revision, another process has the lock, the lock was
     lost, or the membership cannot change now
  5  cluster unavailable; nothing was written
  6  outcome unknown: the write may have happened
  7  the cluster has removed this node, so it cannot start again with its data directory`

func exitCode(err error) int {
	if err == nil {
		return exitOK
	}
	if cut, ok := errors.AsType[*supervise.CutShortError](err); ok {
		return cmp.Or(int(cut.Code), exitConflict)
	}
	if code, ok := errors.AsType[supervise.ExitCode](err); ok && code > 0 {
		return int(code)
	}
	if _, removed := errors.AsType[*server.RemovedError](err); removed {
		return exitRemoved
	}
	for _, known := range []struct {
		err  error
		code int
	}{
		{errUsage, exitUsage},
		{checking.ErrNoResult, exitNoResult},
		{server.ErrConfig, exitUsage},
		{client.ErrNotFound, exitNotFound},
		{client.ErrMemberNotFound, exitNotFound},
		{client.ErrConflict, exitConflict},
		{client.ErrLockLost, exitConflict},
		{client.ErrChangeRejected, exitConflict},
		{client.ErrUnavailable, exitUnavailable},
		{client.ErrNoRoom, exitUnavailable},
		{client.ErrOutcomeUnknown, exitOutcomeUnknown},
	} {
		if errors.Is(err, known.err) {
			return known.code
		}
	}
	return exitError
}

// errUsage means that the arguments, flags or settings are invalid.
var errUsage = errors.New("invalid usage")

// usageError is an errUsage whose text ends with the command that prints the help.
type usageError struct {
	command string
	err     error
}

func usageErrorf(cmd *cobra.Command, format string, args ...any) error {
	return &usageError{command: cmd.CommandPath(), err: fmt.Errorf(format, args...)}
}

func (e *usageError) Error() string {
	return fmt.Sprintf("%v (see %s --help)", e.err, e.command)
}

func (e *usageError) Unwrap() []error { return []error{errUsage, e.err} }

// printError prints the error of a command.
func printError(w io.Writer, err error, format outputFormat, logFormat string) {
	text := oneLine(err.Error())
	if format != outputJSON {
		printMessage(w, logFormat, slog.LevelError, text)
		return
	}
	failure := struct {
		Error    string        `json:"error"`
		ExitCode int           `json:"exit_code"`
		Problem  *wire.Problem `json:"problem,omitempty"` // the response of the node
	}{Error: text, ExitCode: exitCode(err)}
	if e, ok := errors.AsType[*client.Error](err); ok {
		failure.Problem = e.Problem
	}
	_ = printJSON(w, failure)
}

// errorFormat returns the value of --output, or of its variable.
func errorFormat(args []string) outputFormat {
	return cmp.Or(flagvalue.FindChoice(args, outputFlag), os.Getenv(envName("", outputFlag)))
}

// oneLine replaces the line breaks of an error text. Joined errors contain them, and
// so do Pebble's.
func oneLine(message string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(message, "\n", "; ")), " ")
}
