package demo

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/balsa/internal/e2e/portrace"
	"balsa/rpc/ports"
	"balsa/rpc/ports/portstest"
)

func planOf(t *testing.T, cfg Config) []nodePlan {
	t.Helper()
	var reserved ports.Set
	t.Cleanup(reserved.Release)
	plans, err := plan(cfg, &reserved)
	if err != nil {
		t.Fatal(err)
	}
	return plans
}

func TestPlanAssignsPortsAndSeeds(t *testing.T) {
	plans := planOf(t, Config{Nodes: 3})
	taken := map[string]bool{}
	for i, p := range plans {
		for _, addr := range []string{p.apiAddr, p.rpcAddr, p.gossipAddr} {
			if taken[addr] {
				t.Errorf("%s is given away twice", addr)
			}
			taken[addr] = true
		}
		if p.id != i+1 || len(p.seeds) != 2 || strings.Contains(strings.Join(p.seeds, ","), p.gossipAddr) {
			t.Errorf("plan of node %d: %+v", i+1, p)
		}
	}
	args := strings.Join(plans[0].args(Config{Nodes: 3, Args: []string{"--log-level", "debug"}}, "data"), " ")
	for _, want := range []string{"serve --id 1 ", "--seed-gossip-addrs ", "--data-dir data/n1", "--log-level debug"} {
		if !strings.Contains(args, want) {
			t.Errorf("%q lacks %q", args, want)
		}
	}
}

func TestLargeDemoRaisesMaxVoters(t *testing.T) {
	for nodes, want := range map[int]string{5: "", 6: "7", 9: "9"} {
		args := strings.Join(nodePlan{id: 1}.args(Config{Nodes: nodes}, "data"), " ")
		if _, got, _ := strings.Cut(args, "--max-voters "); got != want {
			t.Errorf("%d nodes start with %q", nodes, args)
		}
	}
}

func TestDemoAllowsLongElectionTimeout(t *testing.T) {
	for flags, wantShort := range map[string]bool{
		"":                                      true,
		"--log-level debug":                     true,
		"--election-timeout 500ms":              true,
		"--autopilot --election-timeout 0.6s":   false,
		"--election_timeout=6s":                 false,
		"--log-level debug --config balsa.toml": false,
	} {
		args := nodePlan{id: 1}.args(Config{Nodes: 3, Args: strings.Fields(flags)}, "data")
		if slices.Contains(args, "--stabilization-time") != wantShort {
			t.Errorf("with %q, a node starts with %q", flags, args)
		}
	}
}

func TestPlannedPortsStayFree(t *testing.T) {
	var addresses []string
	for _, p := range planOf(t, Config{Nodes: 3}) {
		addresses = append(addresses, p.apiAddr, p.rpcAddr, p.gossipAddr)
	}
	portrace.TryToTake(t, addresses...)
}

func TestPlanRejectsAPIPortInUseOnIPv6(t *testing.T) {
	other, err := net.Listen("tcp", portstest.Reserve(t, "::1"))
	if err != nil {
		t.Skip("needs IPv6:", err)
	}
	defer other.Close()
	port := other.Addr().(*net.TCPAddr).Port
	var reserved ports.Set
	defer reserved.Release()
	if _, err := plan(Config{Nodes: 1, APIPort: port}, &reserved); err == nil || !strings.Contains(err.Error(), "in use on [::1]") {
		t.Errorf("another program listens on %s, and the error is %v", other.Addr(), err)
	}
	// The nodes never call each other by the name localhost.
	planOf(t, Config{Nodes: 1, RPCPort: port})
	planOf(t, Config{Nodes: 1, GossipPort: port})
	other.Close()
	planOf(t, Config{Nodes: 1, APIPort: port})
}

func TestOutputLinesArePrefixed(t *testing.T) {
	var b strings.Builder
	out := newOutput(&b, false)
	out.lines(2)("other")
	out.lines(1)("first line")
	if want := "n2| other\nn1| first line\n"; b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
}

func TestColorOnlyOnTerminal(t *testing.T) {
	for _, color := range []bool{false, true} {
		var b strings.Builder
		out := newOutput(&b, color)
		out.printf("hello")
		out.lines(1)("line")
		if got := strings.Contains(b.String(), "\x1b["); got != color {
			t.Errorf("color %v: %q", color, b.String())
		}
	}
}

// A shell must find the program, and its commands the cluster.
func TestBannerSetsOnlyWhatShellLacks(t *testing.T) {
	bin := t.TempDir()
	executable := filepath.Join(bin, "balsa")
	if err := os.WriteFile(executable, nil, 0o755); err != nil {
		t.Fatal(err)
	}
	d := &demo{cfg: Config{Executable: executable, Endpoints: []string{"127.0.0.1:3001"}}}
	for _, addr := range []string{"127.0.0.1:3001", "127.0.0.1:3002"} {
		d.nodes = append(d.nodes, &process{apiAddr: addr})
	}
	t.Setenv("PATH", t.TempDir())
	if got, want := d.clientSettings(), []string{"function balsa { " + executable + ` "$@"; }`}; !slices.Equal(got, want) {
		t.Errorf("outside of the PATH: %q, want %q", got, want)
	}
	t.Setenv("PATH", bin)
	if got := d.clientSettings(); len(got) > 0 {
		t.Errorf("in the PATH: %q", got)
	}
	d.cfg.Endpoints[0] = "127.0.0.1:8080"
	if got, want := d.clientSettings(), []string{"export BALSA_ENDPOINTS=127.0.0.1:3001,127.0.0.1:3002"}; !slices.Equal(got, want) {
		t.Errorf("on other ports: %q, want %q", got, want)
	}
}

// writes records each call of Write.
type writes []string

func (w *writes) Write(p []byte) (int, error) {
	*w = append(*w, string(p))
	return len(p), nil
}

// A line of a log must not separate the command that restarts a node from its heading.
func TestRestartCommandFollowsHeading(t *testing.T) {
	var printed writes
	newOutput(&printed, false).howToRestart(&process{id: 1, command: []string{"balsa", "serve"}})
	if last := printed[len(printed)-1]; last != "demo| to restart it, run in another terminal:\n  balsa serve\n" {
		t.Errorf("the last message is %q", last)
	}
}

func TestBannerKeepsCurlFromProxy(t *testing.T) {
	t.Setenv("http_proxy", "http://127.0.0.1:1")
	var b strings.Builder
	d := &demo{out: newOutput(&b, false), api: &apiClient{scheme: "http"}, nodes: []*process{{id: 1}}}
	d.banner(census{}, 0)
	if text := b.String(); strings.Count(text, "curl --noproxy 127.0.0.1 http://") != 2 {
		t.Errorf("the banner is\n%s", text)
	}
}
