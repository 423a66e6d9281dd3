package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"balsa/api/client"
	"balsa/cmd/internal/logqueue"
)

// longLivedClient is the client of a command that can run for months: lock, elect, register or watch.
type longLivedClient struct {
	*client.Client
	// notices goes to stderr. It never blocks, so a reader that hangs delays no job.
	notices *logqueue.Queue
	timeout time.Duration
	// latency is how long it took to open the session. checkHeld and endSession add twice the latency
	// to their timeouts, because the client may try another node when half of a timeout has passed.
	latency time.Duration
	files   *credentials // nil if there are none
	// unavailable and refused belong to the goroutine that calls waitsAfter.
	unavailable, refused outage

	stop     context.CancelFunc
	checking sync.WaitGroup
}

// openLongLived returns a client that follows the changes of its credentials.
func (c *connection) openLongLived(cmd *cobra.Command) (*longLivedClient, error) {
	opened, err := c.open(cmd)
	if err != nil {
		return nil, err
	}
	l := &longLivedClient{Client: opened, notices: logqueue.New(cmd.ErrOrStderr(), nil), timeout: c.timeout}
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	if c.usesTLS() || c.tokenFile != "" {
		l.files = &credentials{certificates: c.certificates, tokenFile: c.tokenFile, token: c.token, notices: l.notices}
		opened.RefreshCredentials(l.files.current)
		l.checking.Go(func() { // for the warnings: a watch can go without a request for months
			for pause(ctx, copyTime) {
				l.files.current()
			}
		})
	}
	return l, nil
}

// Close closes the client, and writes the remaining notices.
func (l *longLivedClient) Close() {
	l.stop()
	l.checking.Wait()
	l.Client.Close()
	l.notices.Close()
}

// retryPause is the time between two attempts to reach the cluster.
const retryPause = time.Second

// waitsAfter reports whether a command that has reached the cluster before should try again after
// an error. If so, it tells the user, and pauses.
func (l *longLivedClient) waitsAfter(ctx context.Context, err error) bool {
	switch {
	case errors.Is(err, client.ErrUnauthenticated):
		// While credentials are replaced, a node may get the new files before this client does.
		first := l.refused.since.IsZero()
		if l.refused.length() > l.timeout+retryPause {
			return false
		}
		if first {
			return true
		}
	case errors.Is(err, client.ErrSessionEnded): // if the cause lasts, the next error names it
		notice(l.notices, "the session has ended; waiting for the cluster")
		return true
	case !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrOutcomeUnknown):
		return false
	}
	l.unavailable.report(l.notices, "%v; waiting for the cluster", err)
	pause(ctx, retryPause)
	return true
}

// served notes that the cluster has served a request.
func (l *longLivedClient) served() {
	l.unavailable.end(l.notices, "the cluster answers again")
	l.refused = outage{}
}

// pause waits, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// notice prints a message that is not the result of the command.
func notice(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, "balsa: "+oneLine(fmt.Sprintf(format, args...)))
}

// outage reports a failure when it begins, once a minute while it lasts, and when it ends.
type outage struct{ since, reported time.Time }

// length notes that the failure lasts, and returns for how long.
func (o *outage) length() time.Duration {
	if o.since.IsZero() {
		o.since = time.Now()
	}
	return time.Since(o.since)
}

func (o *outage) report(w io.Writer, format string, args ...any) {
	if time.Since(o.reported) >= repeatInterval {
		o.reported = time.Now()
		notice(w, format, args...)
	}
}

func (o *outage) end(w io.Writer, text string) {
	if !o.reported.IsZero() {
		notice(w, "%s", text)
	}
	*o = outage{}
}
