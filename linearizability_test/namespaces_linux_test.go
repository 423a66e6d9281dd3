package linearizability_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// namespaces is a virtual network in the kernel. Each node has its own IP address, network
// interface and firewall, and a bridge connects them. A cut link blocks both rpc and gossip.
//
// The namespaces have no names, so the kernel deletes them as soon as this process has closed
// them and no node runs in them. Nothing remains, even if the test crashes.
type namespaces struct {
	t     *testing.T
	hub   *namespace // contains the bridge and the clients
	nodes map[int]*namespace
}

type namespace struct{ file *os.File }

// Addresses in the virtual network.
const (
	rpcPort, apiPort, gossipPort = 7000, 8000, 9000
	hubIP                        = "10.99.0.254"
)

func ipOf(p *process) string { return fmt.Sprintf("10.99.0.%d", p.ID) }

// namespacesMissing returns what this machine lacks for network namespaces, or "".
func namespacesMissing() string {
	for _, tool := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(tool); err != nil {
			return "the program " + tool + " (packages iproute2 and nftables)"
		}
	}
	ns, err := newNamespace()
	if err != nil {
		return fmt.Sprintf("permission to create network namespaces (run as root): %v", err)
	}
	ns.file.Close()
	return ""
}

// inNamespaces puts each node of the cluster into its own namespace.
func inNamespaces(c *cluster) {
	n := &namespaces{t: c.t, nodes: map[int]*namespace{}}
	defer func() { c.cleanups = append(c.cleanups, n.close) }() // after those of forward, whose goroutines enter the hub
	n.hub = n.make()
	n.in(n.hub, "ip link add br0 type bridge", "ip addr add "+hubIP+"/24 dev br0", "ip link set br0 up")
	for _, p := range c.nodes {
		ns := n.make()
		n.nodes[p.ID] = ns
		n.in(n.hub,
			fmt.Sprintf("ip link add v%d type veth peer name eth0 netns /proc/%d/fd/%d", p.ID, os.Getpid(), ns.file.Fd()),
			fmt.Sprintf("ip link set v%d master br0 up", p.ID))
		n.in(ns, "ip link set lo up", "ip addr add "+ipOf(p)+"/24 dev eth0", "ip link set eth0 up",
			"nft add table ip faults", "nft add chain ip faults input { type filter hook input priority 0 ; }")
		p.API, p.RPC, p.Gossip = fmt.Sprintf("%s:%d", ipOf(p), apiPort), fmt.Sprintf("%s:%d", ipOf(p), rpcPort), fmt.Sprintf("%s:%d", ipOf(p), gossipPort)
		if p.secrets.client == nil {
			p.Flags = append(p.Flags, "--insecure")
		} else {
			p.Flags = append(p.Flags, securityFlags(c.t, p.Node)...) // balsa init calls the new address
		}
		p.Spawn = func(cmd *exec.Cmd) error { return ns.do(cmd.Start) }
		p.proxyAddress = n.forward(c, p.API)
	}
	for _, p := range c.nodes {
		p.Seeds = nil
		for _, other := range c.nodes {
			if other != p && p != c.nodes[0] {
				p.Seeds = append(p.Seeds, other.Gossip)
			}
		}
	}
	c.links = n
}

func (n *namespaces) cut(from, to *process) { n.drop(to, "ip saddr "+ipOf(from)) }

func (n *namespaces) heal() {
	for _, ns := range n.nodes {
		n.in(ns, "nft flush chain ip faults input")
	}
}

// drop drops the matching packets that a node receives from other nodes. The match is an nft
// expression.
func (n *namespaces) drop(at *process, match string) {
	n.t.Helper()
	n.in(n.nodes[at.ID], "nft add rule ip faults input ip saddr != "+hubIP+" "+match+" drop")
}

// in runs commands in a namespace.
func (n *namespaces) in(ns *namespace, commands ...string) {
	n.t.Helper()
	for _, command := range commands {
		words := strings.Fields(command)
		cmd := exec.Command(words[0], words[1:]...)
		var out strings.Builder
		cmd.Stdout, cmd.Stderr = &out, &out
		err := ns.do(cmd.Start)
		if err == nil {
			err = cmd.Wait()
		}
		if err != nil {
			n.t.Fatalf("%s: %v: %s", command, err, out.String())
		}
	}
}

// forward returns a local address that forwards connections to an address in the virtual
// network.
func (n *namespaces) forward(c *cluster, to string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	var carriers sync.WaitGroup
	carriers.Go(func() {
		for {
			here, err := l.Accept()
			if err != nil {
				return // closed
			}
			carriers.Go(func() { n.carry(here, to) })
		}
	})
	c.cleanups = append(c.cleanups, func() {
		l.Close()
		carriers.Wait()
	})
	return l.Addr().String()
}

func (n *namespaces) carry(here net.Conn, to string) {
	defer here.Close()
	var there net.Conn
	err := n.hub.do(func() (err error) {
		there, err = net.Dial("tcp", to)
		return err
	})
	if err != nil {
		return
	}
	defer there.Close()
	var back sync.WaitGroup
	back.Go(func() {
		_, _ = io.Copy(here, there)
		here.Close()
	})
	_, _ = io.Copy(there, here)
	there.Close()
	back.Wait()
}

func (n *namespaces) make() *namespace {
	n.t.Helper()
	ns, err := newNamespace()
	if err != nil {
		n.t.Fatal(err)
	}
	return ns
}

func (n *namespaces) close() {
	if n.hub != nil {
		n.hub.file.Close()
	}
	for _, ns := range n.nodes {
		ns.file.Close()
	}
}

func newNamespace() (*namespace, error) {
	var ns *namespace
	err := inOtherNamespace(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		file, err := os.Open("/proc/thread-self/ns/net")
		ns = &namespace{file}
		return err
	})
	return ns, err
}

// do calls f in the namespace. Sockets that f opens and processes that it starts stay in the
// namespace.
func (ns *namespace) do(f func() error) error {
	return inOtherNamespace(func() error {
		if err := unix.Setns(int(ns.file.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// inOtherNamespace calls f, which may move its thread to another namespace, and moves the
// thread back. The thread must not end, because the kernel would then kill the nodes that it
// has started (see package testcluster).
func inOtherNamespace(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer home.Close()
	defer func() {
		if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
			panic(fmt.Sprintf("cannot return to the original network namespace: %v", err))
		}
	}()
	return f()
}
