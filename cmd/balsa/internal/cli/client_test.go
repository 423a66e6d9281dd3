package cli

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/internal/course/problem"
	"balsa/cmd/internal/course/program"
)

// A user whose cluster is down needs no other one.
func TestDemoIsSuggestedOnlyWithoutEndpoints(t *testing.T) {
	down := &client.Error{Kind: client.ErrUnavailable, Address: "http://127.0.0.1:3001", Cause: syscall.ECONNREFUSED}
	for _, test := range []struct {
		endpoints []string
		want      string
	}{
		{defaultEndpoints, "Start a cluster with balsa demo, or set --endpoints"},
		{[]string{"10.0.0.1:8080"}, "tried 10.0.0.1:8080. Start these nodes, or set --endpoints"},
	} {
		c := connection{endpoints: test.endpoints}
		if err := c.withAdvice(down); !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v: %v; want %q", test.endpoints, err, test.want)
		}
	}
}

func TestFailedLookupDoesNotBlameFirewall(t *testing.T) {
	for want, cause := range map[string]*net.DNSError{
		"raise --timeout":      {IsTimeout: true},
		"check the host names": {IsNotFound: true},
	} {
		c := connection{endpoints: []string{"db1:8080"}}
		text := c.withAdvice(&client.Error{Kind: client.ErrUnavailable, Cause: cause}).Error()
		if !strings.Contains(text, want) || strings.Contains(text, "firewall") {
			t.Errorf("%s; want %q, and no firewall", text, want)
		}
	}
}

func TestNodeThatHasAnsweredNeedsNoStart(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(wire.HeaderCluster, "c") }))
	defer node.Close()
	c := connection{endpoints: []string{node.URL}, timeout: time.Minute, flags: new(pflag.FlagSet)}
	check := func(cause error, start bool) {
		t.Helper()
		text := c.withAdvice(&client.Error{Kind: client.ErrUnavailable, Cause: cause}).Error()
		if strings.Contains(text, "Start these nodes") != start || !strings.Contains(text, "firewall, MTU") {
			t.Errorf("%s; want the network, and the advice to start: %t", text, start)
		}
	}
	opened, err := c.open(new(cobra.Command))
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	check(syscall.ETIMEDOUT, true)
	check(io.ErrUnexpectedEOF, false)
	if err := opened.Backup(t.Context(), func(io.Reader) error { return nil }); err != nil {
		t.Fatal(err)
	}
	check(syscall.ETIMEDOUT, false)
}

// An upload may outlast the default timeout, but not one that the user has set. The test reads the
// request's limit from its timeout header.
func TestOnlyChosenTimeoutLimitsTransfer(t *testing.T) {
	waits := make(chan time.Duration, 1)
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		wait, _ := time.ParseDuration(r.Header.Get(wire.HeaderTimeout) + "ms")
		waits <- wait
	}))
	defer node.Close()
	for _, source := range []string{"default", "flag", "variable"} {
		var c connection
		c.addFlags(new(pflag.FlagSet))
		c.timeout = time.Minute
		t.Setenv("BALSA_TIMEOUT", map[string]string{"variable": "1m"}[source])
		c.flags.Lookup(timeoutFlag).Changed = source == "flag"
		opened, err := c.openAt(new(cobra.Command), node.URL)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = opened.Put(t.Context(), []byte("k"), make([]byte, 1<<20))
		opened.Close()
		if wait := <-waits; (wait > time.Minute) != (source == "default") {
			t.Errorf("%s: the node may wait %v", source, wait)
		}
	}
}

func TestNodeOfCourseNeedsNoUpgrade(t *testing.T) {
	for p, advised := range map[*wire.Problem]bool{wire.NewProblem(wire.EndpointNotFound, ""): true, problem.New(wire.EndpointNotFound, ""): false} {
		if err := (&connection{flags: new(pflag.FlagSet)}).withAdvice(&client.Error{Kind: client.ErrRejected, Problem: p}); strings.Contains(err.Error(), "upgrade") != advised {
			t.Errorf("%v; want advice: %t", err, advised)
		}
	}
}

// balsa exercise torture passes this variable on to balsa torture.
func TestVariableOfCourseGetsNoWarning(t *testing.T) {
	t.Setenv(program.Variable, "{}")
	t.Setenv("BALSA_MISSPELLED", "1")
	if unknown := strings.Join(unknownVariables(new(cobra.Command)), " "); strings.Contains(unknown, program.Variable) || !strings.Contains(unknown, "BALSA_MISSPELLED") {
		t.Errorf("the unknown variables are %s", unknown)
	}
}
