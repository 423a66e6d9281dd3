package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/balsa/internal/cli/supervise"
)

// watchCommand is one run of balsa watch.
type watchCommand struct {
	keyCommand
	after uint64
	// existing is the flag --existing. lost means that the watch must read all keys, because it has
	// just started or has missed changes.
	existing, lost bool
	// program is the command to run for each revision, or empty.
	program []string
	// jobs runs it.
	jobs *supervise.Supervisor
}

func newWatch() *cobra.Command {
	w := &watchCommand{}
	cmd := &cobra.Command{
		Use:   "watch PREFIX [flags] [-- COMMAND...]",
		Short: "Follow the changes of keys",
		Long: `Print every change to the keys that begin with PREFIX, in order. If a node fails, the
watch continues on another one, and no change is lost or repeated. PREFIX "" means all keys.

With a COMMAND, balsa runs it for each revision, one at a time, and passes the changes to its
stdin as a line of JSON. If it fails, balsa prints how to repeat that revision, and exits with 1.
If balsa is killed, so is the command. After Ctrl-C, balsa exits with 0.

By default, a watch reports only later changes. To keep a copy of the keys current, add
--existing. The watch then begins with all keys, even if there are none, and sends them again if
changes were lost. That update has "full":true in JSON, and begins with the line "REVISION full" in
text. Any key that it lacks has been deleted.

The watch and its COMMAND stay with their cluster, and follow it through a restore. If an unrelated
cluster replaces it at the endpoints, balsa exits with 1. Set --cluster-id if a supervisor restarts
the watch, because a new process accepts the cluster that serves it first.

The last example keeps a file current. It waits while the cluster is unavailable (exit code 5), and
reloads a program only if the file differs from the one that the program has loaded.

` + jobHelp + "\n\n" + atBootHelp,
		Example: `  balsa watch app/
  balsa watch app/ --after 120
  balsa watch config/ --existing -- sh -ec '
    until balsa list config/ --output json >config.new; do [ $? = 5 ] || exit; sleep 1; done
    mv config.new config.jsonl
    cmp -s config.jsonl config.loaded && exit
    systemctl reload app
    cp config.jsonl config.loaded'`,
		Args: wordsBeforeCommand(false, "a prefix"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if w.existing && w.after != 0 {
				return usageErrorf(cmd, "--existing begins with the current keys, so it cannot be used with --after")
			}
			w.program, w.lost = args[1:], w.existing
			return w.run(cmd, []byte(args[0]))
		},
	}
	const afterUsage = "start after this `revision`; the nodes only have recent changes (default the current revision)"
	cmd.Flags().Func("after", afterUsage, func(text string) error {
		after, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return errors.New("want a revision, or 0 for all changes")
		}
		// With 0, Watch would begin at the current state. 1 misses nothing, because the first entry changes no key.
		w.after = max(after, 1)
		return nil
	})
	cmd.Flags().BoolVar(&w.existing, "existing", false, "begin with all existing keys, and send them again if changes were lost")
	w.addFlags(cmd)
	return cmd
}

// run watches until the command is interrupted or fails. Once a node has served the watch, it
// waits for the cluster as long as necessary.
func (w *watchCommand) run(cmd *cobra.Command, prefix []byte) error {
	if _, err := newProgram(cmd, w.program); err != nil {
		return err // now, and not at the first change
	}
	c, err := w.openLongLived(cmd)
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	if len(w.program) > 0 {
		// A command may start something that is meant to stay, such as a server with a new configuration.
		w.jobs = supervise.New(ctx, supervise.Config{Notices: c.notices})
		defer w.jobs.Close()
		ctx = w.jobs.Context()
	}
	defer c.Close() // first: the supervisor keeps a closed stderr from ending the process
	for served := false; ctx.Err() == nil; {
		serving := false
		updates := c.Watch(ctx, prefix, w.after) // after an outage, resume from the last revision handled
		following := w.lost
		if following {
			updates = c.Follow(ctx, prefix)
		}
		for update, err := range updates {
			w.lost = w.existing && errors.Is(err, client.ErrCompacted)
			if ctx.Err() != nil || w.lost && !following {
				break
			}
			if errors.Is(err, client.ErrCompacted) && !w.existing {
				return fmt.Errorf("%w; to begin with all keys, use --existing", err)
			}
			if err != nil {
				if !served || !c.waitsAfter(ctx, err) {
					return w.connection.withAdvice(err)
				}
				break
			}
			if err := w.handle(cmd, update); err != nil && ctx.Err() != nil {
				notice(c.notices, "%v", err)
			} else if err != nil {
				return err
			}
			if update.Revision != w.after || serving { // a node without a leader sends a first update, too
				c.served()
			}
			served, serving, w.after = true, true, update.Revision
		}
	}
	// SIGINT and SIGTERM are the normal end of a watch.
	if code, ok := context.Cause(ctx).(supervise.ExitCode); ok && code != 128+supervise.ExitCode(syscall.SIGINT) && code != 128+supervise.ExitCode(syscall.SIGTERM) {
		return code
	}
	return nil
}

// handle prints an update or passes it to the command.
func (w *watchCommand) handle(cmd *cobra.Command, update client.Update) error {
	if len(update.Changes) == 0 && !update.Full {
		return nil
	}
	if len(w.program) == 0 && w.output != outputJSON {
		return printChanges(cmd.OutOrStdout(), update)
	}
	event := struct {
		Revision uint64        `json:"revision"`
		Full     bool          `json:"full,omitempty"`
		Changes  []wire.Change `json:"changes"`
	}{update.Revision, update.Full, []wire.Change{}}
	for _, change := range update.Changes {
		event.Changes = append(event.Changes, wire.Change{KeyValue: wire.NewKeyValue(change.Key, change.Value), Deleted: change.Deleted, Expired: change.Expired})
	}
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(event); err != nil {
		return err
	}
	if len(w.program) == 0 {
		_, err := line.WriteTo(cmd.OutOrStdout())
		return err
	}
	program, err := newProgram(cmd, w.program)
	if err != nil {
		return err
	}
	program.Stdin = &line
	program.Env = w.jobEnvironment()
	if err := w.jobs.Run(program, nil); err != nil {
		remedy := fmt.Sprint("use --after ", update.Revision-1)
		if w.existing {
			remedy = "start the watch again"
		}
		// Not %w: the exit code of the watch is not that of the command.
		return fmt.Errorf("%s failed for revision %d: %v; to repeat it, %s", w.program[0], update.Revision, err, remedy)
	}
	return nil
}

func printChanges(out io.Writer, update client.Update) error {
	var lines strings.Builder
	if update.Full {
		fmt.Fprintf(&lines, "%d full\n", update.Revision)
	}
	for _, change := range update.Changes {
		if change.Expired {
			fmt.Fprintf(&lines, "%d expire %s\n", update.Revision, word(change.Key))
		} else if change.Deleted {
			fmt.Fprintf(&lines, "%d delete %s\n", update.Revision, word(change.Key))
		} else {
			fmt.Fprintf(&lines, "%d put %s %s\n", change.Revision, word(change.Key), word(change.Value))
		}
	}
	_, err := io.WriteString(out, lines.String())
	return err
}

// word returns text that fits into one word of a line. It is quoted only if necessary.
func word(text []byte) string {
	mayNeedQuotes := func(c byte) bool { return c <= ' ' || c > '~' || c == '"' || c == '\\' }
	if len(text) > 0 && !slices.ContainsFunc(text, mayNeedQuotes) {
		return string(text) // Quote would take a third of the time of a list
	}
	quoted := strconv.Quote(string(text))
	if len(text) == 0 || len(quoted) != len(text)+2 || bytes.ContainsRune(text, ' ') {
		return quoted
	}
	return string(text)
}
