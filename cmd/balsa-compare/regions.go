package main

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"balsa/cmd/balsa-compare/internal/wan"
	"balsa/rpc/certs"
)

// regions puts each node of a cluster on a distant host, with TLS between the nodes.
type regions struct {
	wan.Network
	hosts map[int]*wan.Host // by node ID
}

// checkRegions returns an error if this process cannot create distant hosts.
func checkRegions() error {
	var network wan.Network
	defer network.Close()
	_, err := network.AddHost()
	return err
}

// timeouts follows "Several regions" in docs/run/production.md.
func timeouts(roundTrip time.Duration) (heartbeat, election time.Duration) {
	const diskSync = 10 * time.Millisecond
	sum := (roundTrip + diskSync).Round(time.Millisecond) // etcd's unit
	return max(sum, 50*time.Millisecond), max(10*sum, 300*time.Millisecond)
}

func (o options) regionsNote() string {
	heartbeat, election := timeouts(o.roundTrip)
	return fmt.Sprintf("Between regions, a round trip takes %s. The heartbeat interval is %s, and the election timeout %s.", o.roundTrip, heartbeat, election)
}

// useRegions must be called before the cluster has nodes.
func (cl *cluster) useRegions(roundTrip time.Duration) error {
	cl.regions = &regions{wan.Network{RoundTrip: roundTrip}, make(map[int]*wan.Host)}
	if cl.system == etcd {
		return nil // its nodes create their own certificates
	}
	// balsa has TLS on all ports or on none, so its clients need it, too.
	if err := certs.CreateCA(cl.certsDirectory()); err != nil {
		return err
	}
	directory, err := certs.CreateClient(cl.certsDirectory(), "compare")
	if err != nil {
		return err
	}
	files, err := certs.OpenClient(directory)
	if err == nil {
		cl.tls = files.Client()
	}
	return err
}

func (cl *cluster) certsDirectory() string { return filepath.Join(cl.directory, "certs") }

// addHost creates a node's host. The API stays on its loopback address, next to the clients.
func (r *regions) addHost(id int, api string) (endpoints, error) {
	host, err := r.AddHost()
	if err != nil {
		return endpoints{}, err
	}
	r.hosts[id] = host
	return endpoints{api, host.IP.String() + ":21001", host.IP.String() + ":9000"}, host.Expose(api)
}

// regionArguments returns the timeouts and the TLS settings of a node. It creates balsa's certificate.
func (cl *cluster) regionArguments(n node) ([]string, error) {
	heartbeat, election := timeouts(cl.regions.RoundTrip)
	if cl.system == etcd {
		return []string{"--peer-auto-tls",
			fmt.Sprint("--heartbeat-interval=", heartbeat.Milliseconds()), fmt.Sprint("--election-timeout=", election.Milliseconds())}, nil
	}
	request := 5*time.Second + 2*election // as in etcd
	directory, err := certs.CreateNode(cl.certsDirectory(), uint64(n.ID), []string{netip.MustParseAddrPort(n.own().API).Addr().String()})
	return []string{"--certs-dir", directory, "--insecure", // no access control, as in etcd
		"--heartbeat-interval", heartbeat.String(), "--election-timeout", election.String(), "--request-timeout", request.String()}, err
}

// start starts a node's process on its host.
func (r *regions) start(id int, command *exec.Cmd) error {
	command.Env = append(os.Environ(), "NO_PROXY=*") // etcd would look for its peers behind the user's proxy
	return r.hosts[id].Do(command.Start)
}

// prepareFarWrites uses few keys, because each write takes a round trip.
func prepareFarWrites(ctx context.Context, o options, c *contestant) error {
	o.keys = c.load.clients
	return prepareWrites(ctx, o, c)
}
