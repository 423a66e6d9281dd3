package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/internal/course/problem"
	"balsa/cmd/internal/shell"
	"balsa/raft"
	"balsa/rpc/certs"
)

// defaultEndpoints are the API addresses of balsa demo, and of the nodes in the help and in
// the manual. The default of --api-addr, port 8080, is not one of them: the list would
// then contain two clusters, and a read could come from another one than the write before.
var defaultEndpoints = []string{"127.0.0.1:3001", "127.0.0.1:3002", "127.0.0.1:3003"}

// connection contains the flags that select a cluster.
type connection struct {
	endpoints    []string
	clusterID    string
	timeout      time.Duration
	certificates certs.Files
	token        string
	tokenFile    string
	tokenRead    bool // see readToken
	// retry makes writes safe to repeat by sending them in a session.
	retry bool
	// singleRequests disables batches: see client.Config.
	singleRequests bool
	flags          *pflag.FlagSet
	// opened is the last client that open has returned, or nil.
	opened *client.Client
}

const (
	endpointsFlag = "endpoints"
	clusterIDFlag = "cluster-id"
	timeoutFlag   = "timeout"
	tokenFlag     = "token"
)

func (c *connection) addFlags(flags *pflag.FlagSet) {
	c.flags = flags
	flags.StringSliceVar(&c.endpoints, endpointsFlag, defaultEndpoints, "API `addresses` of one or more nodes of the cluster, separated by commas")
	flags.StringVar(&c.clusterID, clusterIDFlag, "", "use only the cluster with this `ID` (default: the one that responds first)")
	flags.DurationVar(&c.timeout, timeoutFlag, 5*time.Second, "how long to retry before giving up; if set, it also ends a request whose data is still flowing")
	flags.StringVar(&c.certificates.Dir, certsDirFlag, "", "`directory` with ca.crt and, if this client has one, its certificate; switches on TLS")
	addCertificateFlags(flags, &c.certificates.CA, &c.certificates.Cert, &c.certificates.Key, "client")
	flags.StringVar(&c.token, tokenFlag, "", "`token` that proves who this client is; other users can see the flag, but not the variable")
	flags.StringVar(&c.tokenFile, clientTokenFileFlag, "", "`file` with the token; commands that keep running notice when it is replaced")
}

const retryHelp = `If no response arrives, the write may or may not have happened, and the exit code is 6.
Use --retry to repeat it safely until a node responds: it still takes effect only once.
This uses a session, which costs two extra small writes.`

func (c *connection) addRetryFlag(flags *pflag.FlagSet) {
	flags.BoolVar(&c.retry, "retry", false, "repeat the write until a node responds; it still takes effect only once")
}

// open returns a client for all endpoints.
func (c *connection) open(cmd *cobra.Command) (_ *client.Client, err error) {
	c.opened, err = c.openAt(cmd, c.endpoints...)
	return c.opened, err
}

// openAt returns a client for other endpoints, with the same timeout.
func (c *connection) openAt(cmd *cobra.Command, endpoints ...string) (*client.Client, error) {
	if c.timeout <= 0 {
		return nil, usageErrorf(cmd, "invalid --timeout %v: want more than 0s", c.timeout)
	}
	secure, err := c.tls(cmd)
	if err != nil {
		return nil, err
	}
	config := client.Config{Addresses: endpoints, ClusterID: c.clusterID, TLS: secure, Token: c.token, StallTimeout: c.timeout,
		WithoutSessions: !c.retry, WithoutBatches: c.singleRequests}
	if c.timeoutIsSet() {
		config.Timeout = c.timeout
	}
	opened, err := client.New(config)
	if err != nil {
		return nil, usageErrorf(cmd, "--endpoints: %w", err)
	}
	return opened, nil
}

// timeoutIsSet reports whether the user has chosen the timeout.
func (c *connection) timeoutIsSet() bool {
	return c.flags != nil && c.flags.Changed(timeoutFlag) || os.Getenv(envName("", timeoutFlag)) != ""
}

// advice contains the next step for each problem type whose own text does not name it: a
// command, and a text with a place for it.
var advice = map[string]struct{ command, text string }{
	wire.NoLeader:             {"status", "run %s to see why, and what to do"},
	wire.NoQuorum:             {"status", "run %s to see why, and what to do"},
	wire.MemberNotFound:       {"members", "run %s to list all members"},
	wire.ChangeInProgress:     {"members", "run %s to see it"},
	wire.ConfigurationChanged: {"members", "check %s, then try again"},
	wire.NotCaughtUp:          {"members", "run %s to follow its progress"},
	wire.WouldLoseQuorum:      {"members", "run %s to see which voters are unreachable; restart or remove those first"},
	wire.TransferFailed:       {"members", "run %s to see the current leader"},
	wire.EndpointNotFound:     {"status", "the node may run an older version of balsa; run %s to see which nodes to upgrade"},
	wire.InsufficientStorage:  {"status", "run %s to see which nodes are full"},
}

// withAdvice adds the next step to an error of the client.
func (c *connection) withAdvice(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok:
		return err
	case (e.Problem == nil || e.Problem.Type == "") && proxyFor(e.Address) != "":
		return fmt.Errorf("%w; the request went through the proxy %s, which may not reach the nodes: add their hosts to $NO_PROXY",
			err, proxyFor(e.Address))
	case e.Problem != nil:
		switch {
		case e.Problem.Type == wire.Unauthenticated && c.token == "":
			return fmt.Errorf("%w; set $%s to the token, or --%s to the directory with the certificate of this client",
				err, envName("", tokenFlag), certsDirFlag)
		case e.Problem.Type == "" && strings.Contains(e.Problem.Detail, "HTTPS server"): // from net/http
			if !c.usesTLS() {
				return c.withoutCA(err)
			}
			return fmt.Errorf("%w; write https:// in --%s, or only the address", err, endpointsFlag)
		}
		if a, ok := advice[e.Problem.Type]; ok && !problem.IsFromCourse(e.Problem) {
			return fmt.Errorf("%w; "+a.text, err, c.command(a.command))
		}
	case e.HandshakeFailed():
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown && !c.usesTLS() {
			// The cause gives advice to clients that have the wrong CA. This one has none.
			known := *e
			known.Cause = errors.New("this client does not know the CA of the node")
			return c.withoutCA(&known)
		}
	case errors.Is(err, client.ErrUnavailable) && c.wasAnswered(err), errors.Is(err, client.ErrOutcomeUnknown) && errors.Is(err, context.DeadlineExceeded):
		next := "run " + c.command("status") + " to check the nodes, and " + checkNetwork
		if c.timeoutIsSet() {
			next += "; on a slow network, raise or omit --" + timeoutFlag
		}
		return fmt.Errorf("%w; %s", err, next)
	case errors.Is(err, client.ErrUnavailable):
		const endpoints = "set --endpoints to the API address that a node of your cluster logs when it starts"
		next := "Start these nodes, or " + endpoints + ". If they are running, " + checkNetwork
		if slices.Equal(c.endpoints, defaultEndpoints) { // the user may have no cluster yet
			next = "Start a cluster with balsa demo, or " + endpoints
		}
		return fmt.Errorf("%w; tried %s. %s", err, strings.Join(c.endpoints, ", "), next)
	}
	return err
}

const checkNetwork = "check the network (firewall, MTU)"

// wasAnswered reports whether a node had begun to respond, or had responded to an earlier request,
// before the command failed with err.
func (c *connection) wasAnswered(err error) bool {
	return errors.Is(err, io.ErrUnexpectedEOF) || c.clusterID == "" && c.opened != nil && c.opened.ClusterID() != ""
}

// withoutCA adds the next step to the error of a client that does not know the CA of the cluster.
func (c *connection) withoutCA(err error) error {
	return fmt.Errorf("%w; set --%s to a directory with the ca.crt of the cluster", err, certsDirFlag)
}

// proxyFor returns the HTTP proxy that the environment specifies for an address, or "".
func proxyFor(address string) string {
	target, err := url.Parse(address)
	if err != nil {
		return ""
	}
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: target})
	if err != nil || proxy == nil {
		return ""
	}
	return proxy.Redacted()
}

// command returns the line that runs another command for the same cluster.
func (c *connection) command(words ...string) string {
	words = append([]string{"balsa"}, words...)
	if c.flags.Changed(endpointsFlag) {
		words = append(words, "--"+endpointsFlag, strings.Join(c.endpoints, ","))
	}
	if c.flags.Changed(clusterIDFlag) {
		words = append(words, "--"+clusterIDFlag, c.clusterID)
	}
	for _, f := range certificateFlags(c.certificates) {
		if c.flags.Changed(f.name) {
			words = append(words, "--"+f.name, f.path)
		}
	}
	if c.tokenFile != "" && c.flags.Changed(clientTokenFileFlag) {
		words = append(words, "--"+clientTokenFileFlag, c.tokenFile)
	}
	return shell.Command(words...)
}

// keyCommand contains the flags shared by put, get and del.
type keyCommand struct {
	connection
	output outputFormat
}

func (k *keyCommand) addFlags(cmd *cobra.Command) {
	cmd.GroupID = groupClient
	k.connection.addFlags(cmd.Flags())
	addOutputFlag(cmd.Flags(), &k.output)
	fromEnvironment(cmd, "")
}

// printWritten prints the result of put and del.
func (k *keyCommand) printWritten(cmd *cobra.Command, key string, revision uint64) error {
	if k.output == outputJSON {
		return printJSON(cmd.OutOrStdout(), wire.Item{KeyValue: wire.NewKeyValue([]byte(key), nil), Revision: revision})
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "ok, revision %d\n", revision)
	return err
}

// maxFromStdin bounds the memory for a value from stdin. It exceeds the largest value that
// any node accepts, so a truncated value is always rejected, never stored.
const maxFromStdin = raft.MaxEntryData + 1

func newPut() *cobra.Command {
	var (
		k        keyCommand
		expected *uint64
		ttl      time.Duration
		ifHeld   bool
	)
	cmd := &cobra.Command{
		Use:        "put KEY VALUE",
		SuggestFor: []string{"set", "write", "kv put"},
		Short:      "Write a key",
		Long:       "Write a key. If VALUE is -, the value is read from stdin.\n\n" + retryHelp,
		Example: `  balsa put hello world
  balsa put config - < config.json
  balsa put config v2 --if-revision 12 --retry
  balsa put cache/page - --ttl 30s < page.html
  balsa lock locks/nightly -- balsa put report done --if-held`,
		Args: exactly("a key", "a value"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if ifHeld && ttl != 0 {
				return usageErrorf(cmd, "--ttl cannot be used with --if-held, which writes a key that does not expire")
			}
			value := []byte(args[1])
			if args[1] == "-" {
				var err error
				if value, err = io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxFromStdin)); err != nil {
					return fmt.Errorf("reading the value from stdin: %w", err)
				}
			}
			if ofLock := os.Getenv(lockClusterVariable); ifHeld && ofLock != "" {
				// Another cluster may have a lock with the same key and token.
				if k.clusterID != "" && !strings.EqualFold(k.clusterID, ofLock) {
					return usageErrorf(cmd, "the lock is held in cluster %s, but --cluster-id is %s", ofLock, k.clusterID)
				}
				k.clusterID = ofLock
			}
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			var revision uint64
			switch {
			case ifHeld:
				revision, err = writeIfHeld(cmd, c, client.PutOp([]byte(args[0]), value), expected)
			case ttl != 0 && expected != nil:
				revision, err = c.CompareAndSetExpiring(cmd.Context(), []byte(args[0]), *expected, value, ttl)
			case ttl != 0:
				revision, err = c.PutExpiring(cmd.Context(), []byte(args[0]), value, ttl)
			case expected != nil:
				revision, err = c.CompareAndSet(cmd.Context(), []byte(args[0]), *expected, value)
			default:
				revision, err = c.Put(cmd.Context(), []byte(args[0]), value)
			}
			if err != nil {
				return k.withAdvice(err, args[0])
			}
			return k.printWritten(cmd, args[0], revision)
		},
	}
	revisionFlag(cmd.Flags(), &expected, 0, "write only if the key has this `revision`; 0 means only if the key does not exist")
	addTTLFlag(cmd.Flags(), &ttl, "delete the key after this `time`, from 2s to 720h, unless it is written again")
	k.addRetryFlag(cmd.Flags())
	k.addFlags(cmd)
	addIfHeldFlag(cmd.Flags(), &ifHeld)
	return cmd
}

// readItem is the result of get.
type readItem struct {
	wire.Item
	Applied uint64 `json:"applied_index"`
	Session uint64 `json:"session,omitempty"`
}

func newGet() *cobra.Command {
	var (
		k            keyCommand
		stale, lease bool
	)
	cmd := &cobra.Command{
		Use:        "get KEY",
		SuggestFor: []string{"read", "exists", "kv get"},
		Short:      "Read a key",
		Long: `Read a key. The read is linearizable: it sees every write that was acknowledged before.
With --stale, any node answers from its local state, which may be out of date.

The value is written to stdout unchanged. Only on a terminal, control characters are shown as
text, such as \x1b, and a line break follows.

To read several keys, use balsa list.`,
		Args: exactly("a key"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if stale && lease {
				return usageErrorf(cmd, "--lease asks for a linearizable read, and --stale for a local one: remove one of them")
			}
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			read := c.Get
			if stale {
				read = c.GetStale
			}
			item, err := read(cmd.Context(), []byte(args[0]))
			if err != nil {
				return k.withAdvice(err, args[0])
			}
			out := cmd.OutOrStdout()
			if k.output == outputJSON {
				pair := wire.NewKeyValue(item.Key, item.Value)
				return printJSON(out, readItem{wire.Item{KeyValue: pair, Revision: item.Revision}, item.Applied, item.Session})
			}
			_, err = out.Write(item.Value)
			if isTerminal(out) {
				fmt.Fprintln(out)
			}
			return err
		},
	}
	addStaleFlag(cmd.Flags(), &stale)
	addLeaseFlag(cmd.Flags(), &lease)
	k.addFlags(cmd)
	return cmd
}

func addStaleFlag(flags *pflag.FlagSet, stale *bool) {
	flags.BoolVar(stale, "stale", false, "read the local state of any node; works without a leader, but may be out of date")
}

func newDel() *cobra.Command {
	var (
		k        keyCommand
		expected *uint64
		prefix   bool
	)
	cmd := &cobra.Command{
		Use:        "del KEY",
		SuggestFor: []string{"rm", "delete", "unlink", "unset", "kv delete"},
		Aliases:    []string{"delete"},
		Short:      "Delete a key",
		Long: `Delete a key. If the key does not exist, the exit code is 3.

With --prefix, delete all keys that begin with KEY, up to 1000 at once. If there are more, other
clients see some of them deleted before the others.

` + retryHelp,
		Example: `  balsa del hello
  balsa del lock --if-revision 12 --retry
  balsa del --prefix app/`,
		Args: exactly("a key"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if prefix && expected != nil {
				return usageErrorf(cmd, "--if-revision applies to one key, so it cannot be used with --prefix; to delete several keys under a condition, use balsa txn --if KEY@REVISION")
			}
			if prefix {
				return k.deletePrefix(cmd, args[0])
			}
			c, err := k.open(cmd)
			if err != nil {
				return err
			}
			defer c.Close()
			var revision uint64
			if expected != nil {
				revision, err = c.CompareAndDelete(cmd.Context(), []byte(args[0]), *expected)
			} else {
				revision, err = c.Delete(cmd.Context(), []byte(args[0]))
			}
			if err != nil {
				return k.withAdvice(err, args[0])
			}
			return k.printWritten(cmd, args[0], revision)
		},
	}
	revisionFlag(cmd.Flags(), &expected, 1, "delete only if the key has this `revision`")
	k.addRetryFlag(cmd.Flags())
	k.addFlags(cmd)
	// No variable sets this flag: a forgotten one would delete more than intended.
	cmd.Flags().BoolVar(&prefix, "prefix", false, "delete all keys that begin with KEY")
	return cmd
}

// revisionFlag adds the flag --if-revision. A revision below the lowest one is invalid.
func revisionFlag(flags *pflag.FlagSet, expected **uint64, lowest uint64, usage string) {
	flags.Func("if-revision", usage, func(text string) error {
		revision, err := strconv.ParseUint(text, 10, 64)
		if err == nil && revision < lowest {
			err = fmt.Errorf("want %d or higher", lowest)
		}
		*expected = &revision
		return err
	})
}

// missingKeyError is the error about a key that does not exist. It names the key instead of
// the node that was asked.
type missingKeyError struct {
	key string
	err error
}

func (e *missingKeyError) Error() string { return fmt.Sprintf("%v: %q", client.ErrNotFound, e.key) }
func (e *missingKeyError) Unwrap() error { return e.err }

func (k *keyCommand) withAdvice(err error, key string) error {
	if errors.Is(err, client.ErrNotFound) {
		return &missingKeyError{key, err}
	}
	return k.connection.withAdvice(err)
}
