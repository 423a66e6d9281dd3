package compat

import (
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"
)

type node struct {
	t            *testing.T
	program, api string
	args         []string
	cmd          *exec.Cmd
}

func startNode(t *testing.T, program, dir string, args ...string) *node {
	n := &node{t: t, program: program, api: "127.0.77.1:13001"}
	n.args = append([]string{"serve", "--id", "1", "--data-dir", dir, "--api-addr", n.api, "--rpc-addr", "127.0.77.1:13002", "--gossip-addr", "127.0.77.1:13003"}, args...)
	n.start()
	t.Cleanup(n.kill)
	return n
}

func (n *node) start() {
	n.cmd = exec.Command(n.program, n.args...)
	n.cmd.Stderr = n.t.Output()
	check(n.t, n.cmd.Start())
	for range 600 {
		if r, err := http.Get("http://" + n.api + "/readyz"); err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	n.kill()
	n.t.Fatal("the node is not ready")
}

func (n *node) stop() { _ = n.cmd.Process.Signal(os.Interrupt); check(n.t, n.cmd.Wait()) }
func (n *node) kill() { _ = n.cmd.Process.Kill(); _ = n.cmd.Wait() }
