package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/client"
	"balsa/cmd/balsa/internal/cli/supervise"
	"balsa/cmd/internal/duration"
	"balsa/cmd/internal/logqueue"
	"balsa/kv"
)

const lockHelp = `If the cluster does not answer, the command gets SIGTERM after 60% of --ttl, and is killed after
90%, before another process can get the lock. Suspending balsa for more than half of --ttl can
kill it too. It is killed if balsa is killed, or if the lock's key is deleted or overwritten, which
balsa may notice up to 6 seconds late.

balsa cannot stop another user's processes (sudo), work handed to a service, or a job on a machine
that is asleep. The job also survives if balsa and its helper process, job-guard, are killed
together.

` + jobHelp + `

When the command exits, balsa stops its remaining processes, and then releases the lock. If you
asked the command to stop, they get 90 seconds first. If it exits on its own, any daemons that it
has started keep running, without the lock.

If the cluster is unavailable at the start, as it may be while machines boot, balsa gives up after
--timeout. To wait for the cluster, too, set --wait.

Exit codes: the command's own; 128+N if signal N killed it; 1 if it cannot start; 4 if --wait
expires, or if the lock was lost although the command succeeded; 5 if the cluster is unavailable.`

// jobHelp is for all commands that run a job.
const jobHelp = `The command keeps your terminal and open files, and its environment names the cluster.
SIGINT, SIGTERM and SIGQUIT go to its process group; reload signals go only to the command itself.
For macOS and Windows, see "Operating systems" in docs/run/installing.md.`

// atBootHelp is for the commands that keep running, but have no --wait.
const atBootHelp = `If the cluster is unavailable at the start, balsa exits with 5 after --timeout, and does not run
the command. To wait while machines boot, see "Start at boot" in docs/use/locks.md.`

// holdsSession is the annotation of the commands that keep a session while they run.
const holdsSession = "balsa-session"

// lockCommand contains the flags shared by lock and elect.
type lockCommand struct {
	connection
	ttl time.Duration
	// wait is the time to wait for the lock, or nil: as long as necessary.
	wait *time.Duration
}

func (l *lockCommand) addFlags(cmd *cobra.Command) {
	cmd.GroupID = groupClient
	addSessionFlag(cmd, &l.ttl, "how long the lock remains if this process dies or loses its connection")
	cmd.Flags().Func("wait", "wait this `time` for the cluster and the lock; 0s tries once (default: no limit for the lock, --timeout for the cluster)", func(text string) error {
		wait, err := duration.Parse(text)
		if err == nil && wait < 0 {
			err = errors.New("want 0s or more")
		}
		l.wait = &wait
		return err
	})
	l.connection.addFlags(cmd.Flags())
	fromEnvironment(cmd, cmd.Name())
}

// addSessionFlag adds the flag --ttl of a command that has a session.
func addSessionFlag(cmd *cobra.Command, ttl *time.Duration, usage string) {
	cmd.Annotations = map[string]string{holdsSession: "true"}
	*ttl = 10 * time.Second
	addTTLFlag(cmd.Flags(), ttl, usage+"; a `time` from 2s (default 10s)")
}

// addTTLFlag adds a flag for a lifetime that the cluster accepts.
func addTTLFlag(flags *pflag.FlagSet, ttl *time.Duration, usage string) {
	flags.Func("ttl", usage, func(text string) error {
		parsed, err := duration.Parse(text)
		if err == nil && (parsed < kv.MinLifetime || parsed > kv.MaxLifetime) {
			err = kv.ErrLifetime
		}
		*ttl = parsed
		return err
	})
}

func newLock() *cobra.Command {
	l := &lockCommand{}
	cmd := &cobra.Command{
		Use:   "lock KEY [flags] -- COMMAND...",
		Short: "Run a command while holding a lock",
		Long: `Wait for a lock, run a command, and release the lock when the command ends. At most one process
has the lock KEY at a time.

A process can be suspended, lose its lock, and continue without noticing. So under the lock, balsa
put, del, txn and import are fenced: they write nothing and exit with 4 once another process could
have the lock. If locks are nested, the writes go to the cluster of the innermost one, and need all
locks in that cluster. To write to another cluster, or with a token that cannot read KEY, give those
commands --if-held=false.

To fence writes to other systems, pass on the token: $` + lockVariable + ` contains KEY@TOKEN, and each holder
has a higher token than the one before. The system must reject tokens that are lower than the
highest one it has seen.

` + lockHelp + `

While the lock is held, balsa get KEY prints the host and the process that hold it.`,
		Example: `  balsa lock locks/nightly -- ./nightly.sh
  balsa lock locks/nightly --wait 0s -- sh -c 'text=$(./report) && balsa put report "$text"'`,
		Args: wordsBeforeCommand(true, "a key"),
		RunE: func(cmd *cobra.Command, args []string) error {
			host, _ := os.Hostname() // only for people
			return l.run(cmd, args[0], fmt.Sprintf("%s, process %d", host, os.Getpid()), args[1:])
		},
	}
	l.addFlags(cmd)
	return cmd
}

func newElect() *cobra.Command {
	l := &lockCommand{}
	cmd := &cobra.Command{
		Use:        "elect KEY VALUE [flags] [-- COMMAND...]",
		SuggestFor: []string{"election", "campaign"},
		Short:      "Elect a leader among several processes, and run a command while leading",
		Long: `Wait until no other process leads, become the leader, and run a command. When the command ends,
another process that waits can become the leader. Without a command, lead until Ctrl-C, and
exit with 0.

If this process loses the lead, balsa elect ends the command and exits, like consul lock and
etcdctl elect. To take part in the next election, let a service manager such as systemd restart it.

The leader writes VALUE to KEY, such as its address: balsa get KEY prints the current leader, which is
unrelated to the cluster's own leader. balsa watch KEY reports every change, but treats KEY as a
prefix, so choose a name that no other key begins with.

This is a lock with a value, so what balsa lock --help says about fencing applies here, too.
The leader cannot change VALUE: publish what changes in another key.

` + lockHelp,
		Example: `  balsa elect web/leader 10.0.0.5:8080 -- ./web --leader
  balsa get web/leader`,
		Args: wordsBeforeCommand(false, "a key", "a value"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return l.run(cmd, args[0], args[1], args[2:])
		},
	}
	l.addFlags(cmd)
	return cmd
}

// run holds the lock while it runs the program or, if there is none, until a signal arrives.
func (l *lockCommand) run(cmd *cobra.Command, key, value string, words []string) error {
	l.retry = true // a lost response must not leave a lock that no process knows to have
	c, err := l.openLongLived(cmd)
	if err != nil {
		return err
	}
	s := supervise.New(cmd.Context(), supervise.Config{Notices: c.notices, Contain: true})
	defer s.Close()
	defer c.Close() // first: the supervisor keeps a closed stderr from ending the process
	program, err := newProgram(cmd, words)
	if err != nil {
		return err // before others wait for this process
	}
	session, lock, err := l.acquire(s.Context(), c, []byte(key), []byte(value))
	if err != nil {
		return l.failure(s, err)
	}
	defer c.closeSession(session)
	if program == nil {
		return l.leadWithoutProgram(s.Context(), cmd, c, lock)
	}
	program.Env = append(l.jobEnvironment(), l.lockEnvironment(lock)...)
	err = s.Run(program, lockLease{lock, session})
	if _, cut := errors.AsType[*supervise.CutShortError](err); cut {
		return &lockError{"the command was cut short, because its lock could not be kept" + l.whyLost(c, lock), err}
	}
	// The news that the key was deleted can be on its way. If no node answers, the session decides.
	if err == nil && errors.Is(checkHeld(c, lock), client.ErrLockLost) {
		return &lockError{"the lock was lost before the command ended", client.ErrLockLost}
	}
	return err
}

// lockLease lets a program run while a lock is held.
type lockLease struct {
	*client.Lock
	session *client.Session
}

func (l lockLease) Deadlines() (stop, kill time.Time) { return l.session.Deadlines() }

// checkHeld asks the cluster for a lock. It returns ErrLockLost if that is no longer held.
func checkHeld(c *longLivedClient, lock *client.Lock) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second+2*c.latency)
	defer cancel()
	holder, err := c.Get(ctx, lock.Key())
	if errors.Is(err, client.ErrNotFound) || err == nil && holder.Revision != lock.Token() {
		return client.ErrLockLost
	}
	return err
}

// whyLost returns the end of a sentence about a lost lock: the error of the cluster, if there is one.
func (l *lockCommand) whyLost(c *longLivedClient, lock *client.Lock) string {
	if err := checkHeld(c, lock); err != nil && !errors.Is(err, client.ErrLockLost) {
		return fmt.Sprintf(" (%v)", l.withAdvice(err))
	}
	return ""
}

// leadWithoutProgram returns when a signal arrives or the lock is lost.
func (l *lockCommand) leadWithoutProgram(ctx context.Context, cmd *cobra.Command, c *longLivedClient, lock *client.Lock) error {
	fmt.Fprintf(logqueue.LastWords{Out: cmd.OutOrStdout()}, "elected, revision %d\n", lock.Token())
	select {
	case <-ctx.Done():
		return nil
	case <-lock.Context().Done():
		return &lockError{"this process is no longer the leader" + l.whyLost(c, lock) +
			"; to take part in the next election, repeat the command", client.ErrLockLost}
	}
}

// acquire waits for the lock. The caller must close the session.
func (l *lockCommand) acquire(ctx context.Context, c *longLivedClient, key, value []byte) (*client.Session, *client.Lock, error) {
	waiting := ctx
	if l.wait != nil {
		var cancel context.CancelFunc
		waiting, cancel = context.WithTimeout(ctx, *l.wait)
		defer cancel()
	}
	for opened := false; ; {
		var held string
		session, err := c.openSession(ctx, l.ttl)
		if err == nil {
			opened = true
			c.served()
			var lock *client.Lock
			if lock, held, err = l.acquireIn(ctx, waiting, c, session, key, value); err == nil {
				return session, lock, nil
			}
			_ = c.endSession(session) // if this fails, the session expires
		}
		ended := waiting.Err() // read it once, so that the two decisions below agree
		if held != "" && errors.Is(ended, context.DeadlineExceeded) {
			return nil, nil, &lockError{fmt.Sprintf("%s; gave up after %v", held, *l.wait), client.ErrConflict}
		}
		// With --wait, the user has said how long the cluster may take to start.
		if !opened && (l.wait == nil || !isStarting(err)) || ended != nil || !c.waitsAfter(waiting, err) {
			return nil, nil, err
		}
	}
}

// acquireIn waits for the lock in a session, and tells the user who has it. It tries once even if
// the time for waiting is over. If another process had the lock, held says which.
func (l *lockCommand) acquireIn(ctx, waiting context.Context, c *longLivedClient, session *client.Session, key, value []byte) (lock *client.Lock, held string, err error) {
	lock, err = session.TryLock(ctx, key, value)
	if !errors.Is(err, client.ErrConflict) {
		return lock, "", err
	}
	held = "another process has the lock " + word(key)
	if holder, err := c.Get(ctx, key); err == nil {
		if holder.Session == 0 { // no process would ever release it
			return nil, "", &lockError{fmt.Sprintf("%s is an ordinary key, not a lock: choose another key, or delete this one with: %s",
				word(key), l.command("del", string(key))), client.ErrConflict}
		}
		held += ": " + string(holder.Value)
	}
	if waiting.Err() == nil {
		notice(c.notices, "%s; waiting", held)
		lock, err = session.Lock(waiting, key, value)
	}
	return lock, held, err
}

// lockError is an error whose text does not name the node that was asked.
type lockError struct {
	text string
	err  error
}

func (e *lockError) Error() string { return e.text }
func (e *lockError) Unwrap() error { return e.err }

// openSession opens a session, and stores the time that it took in l.latency. The value is capped,
// because the request may have waited for an election.
func (l *longLivedClient) openSession(ctx context.Context, ttl time.Duration) (*client.Session, error) {
	began := time.Now()
	defer func() { l.latency = min(time.Since(began), 3*time.Second) }()
	return l.OpenSession(ctx, ttl)
}

// closeSession ends a session that the command no longer needs, and everything that belongs to it.
func (l *longLivedClient) closeSession(session *client.Session) {
	if session.Context().Err() != nil {
		return // the cluster ends it, too
	}
	if err := l.endSession(session); err != nil {
		notice(l.notices, "the cluster does not know yet that the command has ended, and will notice in about %v: %v", session.TTL(), err)
	}
}

// endSession closes a session. It does not use the context of the command, which a signal ends.
func (l *longLivedClient) endSession(session *client.Session) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second+2*l.latency)
	defer cancel()
	return session.Close(ctx)
}

// failure returns the error of a command that cannot run its program. If a signal is the cause,
// there is nothing to explain.
func (c *connection) failure(s *supervise.Supervisor, err error) error {
	if s.Context().Err() != nil {
		return context.Cause(s.Context())
	}
	return c.withAdvice(err)
}
