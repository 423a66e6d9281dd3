package demo

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"balsa/cmd/internal/child"
	"balsa/cmd/internal/english"
	"balsa/cmd/internal/shell"
)

// output prints the logs of the nodes, each line prefixed with the name of the node, and
// the messages of the demo. w must be safe for concurrent use and must not block: a node whose
// output is not read would lose log lines, and the demo could not stop the nodes.
type output struct {
	color bool
	w     io.Writer
}

func newOutput(w io.Writer, color bool) *output { return &output{w: w, color: color} }

// missing returns the notice in place of lines that could not be printed.
func missing(lines uint64) []byte {
	return fmt.Appendf(nil, "demo| %s missing here, because nothing read this output or not fast enough\n", english.Count(int(lines), "line"))
}

const (
	colorReset = "\x1b[0m"
	colorBold  = "\x1b[1m"
)

// nodeColors distinguish the nodes. Red is reserved for errors in their logs.
var nodeColors = []string{"\x1b[36m", "\x1b[33m", "\x1b[35m", "\x1b[32m", "\x1b[34m", "\x1b[96m", "\x1b[93m", "\x1b[95m", "\x1b[92m"}

func (o *output) paint(color, text string) string {
	if !o.color {
		return text
	}
	return color + text + colorReset
}

// printf prints a message of the demo.
func (o *output) printf(format string, args ...any) {
	o.print(o.paint(colorBold, "demo| "+fmt.Sprintf(format, args...)) + "\n")
}

func (o *output) print(text string) { _, _ = io.WriteString(o.w, text) }

// lines returns a function that prints a line of a node, after its name.
func (o *output) lines(id int) func(string) {
	name := o.paint(nodeColors[(id-1)%len(nodeColors)], fmt.Sprintf("n%d|", id))
	return func(line string) { o.print(name + " " + line + "\n") }
}

// banner prints the addresses of the cluster and commands to try.
func (d *demo) banner(found census, took time.Duration) {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	first, last := d.nodes[0], d.nodes[len(d.nodes)-1]
	curl := "curl "
	if usesProxy() {
		curl += "--noproxy " + host + " "
	}
	if d.cfg.Secure {
		curl += `--cacert "$BALSA_CERTS_DIR/ca.crt" -H "Authorization: Bearer $BALSA_TOKEN" `
	}
	curl += d.api.scheme + "://"
	line("")
	line("%s", d.out.paint(colorBold, fmt.Sprintf("The cluster of %s is ready after %.1f s.", english.Count(max(len(found.members), len(d.nodes)), "node"), took.Seconds())))
	if advice := found.leftOut(len(d.nodes)); advice != "" {
		line("But %s.", advice)
	}
	line("")
	for _, p := range d.nodes {
		line("  %s  %s://%s  pid %d", d.out.paint(nodeColors[(p.id-1)%len(nodeColors)], fmt.Sprintf("node %d", p.id)), d.api.scheme, p.apiAddr, p.pid())
	}
	kept := "kept after the demo"
	if d.temporary {
		kept = "deleted at the end"
	}
	line("  data    %s (%s)", d.dir, kept)
	line("")
	// The explanations are not shell comments, because zsh has no comments at its prompt.
	line("Try the indented commands in another terminal.")
	line("They need bash or zsh. On Windows, use Git Bash.")
	line("")
	if settings := d.clientSettings(); len(settings) > 0 {
		line("Let the commands below find balsa and this cluster:")
		for _, command := range settings {
			line("  %s", command)
		}
		line("")
	}
	line("To watch the cluster, open %s://%s/ui in a browser, or run:", d.api.scheme, first.apiAddr)
	line("  balsa status")
	if d.cfg.Secure {
		line("The browser does not know the demo's CA, and asks for this token:")
		line("  echo $BALSA_TOKEN")
	}
	line("")
	line("Write on one node, and read on another:")
	line("  %s%s/api/write -X POST -H 'Content-Type: application/json' -d '{\"key\":\"hello\",\"value\":\"world\"}'", curl, first.apiAddr)
	line("  %s%s/api/read/hello", curl, last.apiAddr)
	line("  balsa get hello")
	line("")
	joiner := d.joiner
	security := ""
	if d.cfg.Secure {
		security = " \\\n    " + shell.Command(securityFlags(d.dir, joiner)...)
	}
	line("Add node %d, and follow its progress with balsa members:", joiner)
	line("  balsa serve --id %d --rpc-addr 127.0.0.1:0 --api-addr 127.0.0.1:0 --gossip-addr 127.0.0.1:0 \\", joiner)
	line("    --seed-gossip-addrs %s --data-dir %s --stabilization-time %s%s", first.gossipAddr,
		shell.Command(nodeDir(d.dir, joiner)), stabilizationTime, security)
	line("")
	if found.running() > found.majority() && found.leader != 0 && found.leader <= uint64(len(d.nodes)) {
		leader := d.nodes[found.leader-1]
		line("Kill the leader, node %d. The others elect a new one, and this terminal shows how to restart it:", leader.id)
		line("  %s %d", child.KillCommand, leader.pid())
		line("")
	}
	line("Press Ctrl-C to stop the cluster.")
	line("")
	d.out.print(b.String())
}

// clientSettings returns the commands without which a shell does not find the program balsa, or
// its commands do not find this cluster.
func (d *demo) clientSettings() (commands []string) {
	if !inPath(d.cfg.Executable) {
		// zsh would not apply an alias to the commands that are pasted together with it.
		commands = append(commands, fmt.Sprintf(`function balsa { %s "$@"; }`, shell.Command(d.cfg.Executable)))
	}
	var endpoints []string
	for _, p := range d.nodes {
		endpoints = append(endpoints, p.apiAddr)
	}
	if !slices.Contains(d.cfg.Endpoints, endpoints[0]) {
		commands = append(commands, "export BALSA_ENDPOINTS="+strings.Join(endpoints, ","))
	}
	if d.cfg.Secure {
		commands = append(commands, "export BALSA_CERTS_DIR="+shell.Command(filepath.Join(d.dir, certsDir)),
			"export BALSA_TOKEN=$(cat "+shell.Command(filepath.Join(d.dir, ownToken))+")")
	}
	return commands
}

// inPath reports whether a shell runs the executable for the command balsa.
func inPath(executable string) bool {
	found, err := exec.LookPath("balsa")
	if err != nil {
		return false
	}
	this, err1 := os.Stat(executable)
	that, err2 := os.Stat(found)
	return err1 == nil && err2 == nil && os.SameFile(this, that)
}

// usesProxy reports whether curl might send requests to a proxy. Unlike Go, it does so for 127.0.0.1, too.
func usesProxy() bool {
	return slices.ContainsFunc([]string{"http_proxy", "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"},
		func(name string) bool { return os.Getenv(name) != "" })
}

// howToRestart prints one message, because a line of a log in between would separate the command from its heading.
func (o *output) howToRestart(p *process) {
	o.printf("to restart it, run in another terminal:\n  %s", p.commandLine())
}
