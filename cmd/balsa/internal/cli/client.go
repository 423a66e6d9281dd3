package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/internal/course/problem"
	"balsa/cmd/internal/shell"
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
	flags.StringVar(&c.clusterID, clusterIDFlag, "",
		"use only the cluster with this `ID`, not even a restored one (default: the one that serves first)")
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
	if c.clusterID == "" {
		config.ClusterID = c.parentCluster()
		config.FollowRestore = true
	}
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
	lookup, unresolved := errors.AsType[*net.DNSError](err)
	switch {
	case !ok, errors.Is(err, context.Canceled): // the user has interrupted the command, so no node is at fault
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
	case unresolved && lookup.IsTimeout:
		return fmt.Errorf("%w; check this machine's name servers, raise --%s, or use IP addresses in --%s",
			err, timeoutFlag, endpointsFlag)
	case unresolved:
		return fmt.Errorf("%w; check the host names in --%s, and this machine's name servers", err, endpointsFlag)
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
	learnedID := c.clusterID == "" && c.opened != nil && c.opened.ClusterID() != c.parentCluster()
	return errors.Is(err, io.ErrUnexpectedEOF) || learnedID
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
