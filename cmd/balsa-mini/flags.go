package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"balsa/raft"
)

// options are the values of the flags.
type options struct {
	id                           raft.NodeID
	rpcAddr, apiAddr, gossipAddr string
	advertisedAddr               string
	seeds                        []string
	gossipName                   string
	dataDir                      string
}

func parseFlags() (options, error) {
	var o options
	flag.Uint64Var((*uint64)(&o.id), "id", 0, "`number` of this server, 1 or higher, unique in the cluster (required)")
	flag.StringVar(&o.rpcAddr, "rpc-addr", "", "`address` for traffic between servers (required)")
	flag.StringVar(&o.advertisedAddr, "advertise-rpc-addr", "", "`address` at which the others reach it (default --rpc-addr)")
	flag.StringVar(&o.apiAddr, "api-addr", "127.0.0.1:8080", "`address` for clients")
	flag.StringVar(&o.gossipAddr, "gossip-addr", "127.0.0.1:9000", "`address` for gossip, over TCP and UDP")
	flag.StringVar(&o.gossipName, "node_id", "", "`name` of this server in gossip, unrelated to --id (default random)")
	flag.StringVar(&o.dataDir, "data-dir", "", "`directory` for the data (default balsa-mini-data/n1 for server 1)")
	flag.Func("seed-gossip-addrs", "gossip `addresses` of other servers, separated by commas; list several, in case one is down.\n"+
		"A new server with no seed other than itself creates a cluster", func(list string) error {
		for seed := range strings.SplitSeq(list, ",") {
			o.seeds = append(o.seeds, strings.TrimSpace(seed))
		}
		return nil
	})
	flag.Parse()

	if flag.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", flag.Arg(0))
	}
	if o.id == raft.None || o.rpcAddr == "" {
		return o, errors.New("--id and --rpc-addr are required, for example --id 1 --rpc-addr 127.0.0.1:21001")
	}
	o.advertisedAddr = cmp.Or(o.advertisedAddr, o.rpcAddr)
	o.gossipName = cmp.Or(strings.ToValidUTF8(o.gossipName, "?"), rand.Text())
	o.dataDir = cmp.Or(o.dataDir, filepath.Join("balsa-mini-data", o.id.String()))
	o.seeds = slices.DeleteFunc(o.seeds, func(seed string) bool { return resolve(seed) == resolve(o.gossipAddr) })
	return o, o.checkAddresses()
}

// checkAddresses finds mistakes before anything is stored. Otherwise, a server that was started with
// too few flags could create a cluster by accident, and only then notice that its ports are taken.
func (o options) checkAddresses() error {
	for _, name := range []string{"rpc-addr", "api-addr", "gossip-addr"} {
		address := flag.Lookup(name).Value.String()
		if _, port, _ := net.SplitHostPort(address); port == "" || port == "0" {
			return fmt.Errorf("--%s is %q: want HOST:PORT, such as 127.0.0.1:4000", name, address)
		}
		listener, err := net.Listen("tcp", address)
		if err != nil {
			return fmt.Errorf("choose another --%s: %w", name, err)
		}
		defer listener.Close()
	}
	for _, address := range []string{o.advertisedAddr, o.gossipAddr} {
		if resolve(address) == "" {
			return fmt.Errorf("servers cannot reach each other at %q: want the HOST:PORT of one machine", address)
		}
	}
	for _, seed := range o.seeds {
		if err := checkSeed(seed); err != nil {
			return err
		}
	}
	udp, err := net.ListenPacket("udp", o.gossipAddr)
	if err != nil {
		return fmt.Errorf("choose another --gossip-addr: %w", err)
	}
	return udp.Close()
}

// checkSeed accepts a host name that does not resolve, because a machine's name may disappear while the
// machine is down. The seed must stay in the list: a new server without seeds would create a cluster.
func checkSeed(seed string) error {
	if resolve(seed) != "" {
		return nil
	}
	host, port, _ := net.SplitHostPort(seed)
	isName := host != "" && net.ParseIP(host) == nil
	if number, err := strconv.ParseUint(port, 10, 16); !isName || err != nil || number == 0 {
		return fmt.Errorf("servers cannot reach each other at the seed %q: want the HOST:PORT of one machine", seed)
	}
	log.Printf("cannot resolve the seed %q, and will keep trying: check its spelling", seed)
	return nil
}

// resolve returns an address as IP:PORT, or "" if it does not name one machine and one port.
func resolve(address string) string {
	a, err := net.ResolveTCPAddr("tcp", address)
	if err != nil || a.IP == nil || a.IP.IsUnspecified() || a.Port == 0 {
		return ""
	}
	return a.String()
}
