// Replica is a set of keys on a cluster.Replica, with the calls for operators that the example counter
// lacks. It imitates the commands, exit codes and routes of balsa, so that one test can drive both.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"balsa/gossip/cluster"
)

const (
	exitUsage       = 2
	exitUnavailable = 5
)

func main() {
	var cfg cluster.Config
	cfg.Node.MaxLogEntries = 100
	flag.Uint64Var((*uint64)(&cfg.ID), "id", 0, "")
	flag.StringVar(&cfg.DataDir, "data-dir", "", "")
	flag.StringVar(&cfg.RPCAddr, "rpc-addr", "127.0.0.1:0", "")
	flag.StringVar(&cfg.GossipAddr, "gossip-addr", "127.0.0.1:0", "")
	flag.StringVar(&cfg.Gossip.RPCAddr, "advertise-rpc-addr", "", "")
	flag.StringVar(&cfg.Gossip.Advertise, "advertise-gossip-addr", "", "")
	flag.StringVar(&cfg.Gossip.Name, "node-name", "", "")
	flag.StringVar(&cfg.Gossip.Cluster, "cluster-name", "", "")
	flag.BoolVar(&cfg.Insecure, "insecure", false, "")
	flag.IntVar(&cfg.Autopilot.MaxVoters, "max-voters", 0, "")
	flag.IntVar(&cfg.Node.TailEntries, "log-retention", 0, "")
	flag.DurationVar(&cfg.Autopilot.StabilizationTime, "stabilization-time", 0, "")
	flag.Func("seed-gossip-addrs", "", func(seeds string) error {
		cfg.Seeds = strings.Split(seeds, ",")
		return nil
	})
	address, endpoint := flag.String("api-addr", "", ""), flag.String("endpoints", "", "")
	timeout := flag.Duration("request-timeout", time.Minute, "")
	flag.Duration("shutdown-timeout", 0, "is ignored")

	command, argument, flags := os.Args[1], "", os.Args[2:]
	if !strings.HasPrefix(flags[0], "-") {
		argument, flags = flags[0], flags[1:]
	}
	_ = flag.CommandLine.Parse(flags) // exits after an error

	var err error
	switch command {
	case "serve":
		err = serve(cfg, *address, *timeout)
	case "restore":
		err = cluster.Restore(context.Background(), cfg, keys{}, argument)
	default:
		if err := ask(*endpoint, command, argument); err != nil {
			log.Print(err)
			os.Exit(exitUnavailable)
		}
	}
	if errors.Is(err, cluster.ErrConfig) {
		log.Print(err)
		os.Exit(exitUsage)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func serve(cfg cluster.Config, address string, timeout time.Duration) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	state := keys{}
	replica, err := cluster.Replicate(ctx, cfg, state)
	if err != nil {
		return err
	}
	server := &http.Server{Addr: address, Handler: routes(replica, cfg, state, timeout)}
	served := make(chan error, 1)
	go func() { served <- server.ListenAndServe() }()
	select {
	case err = <-served:
	case err = <-replica.Failed():
	case <-ctx.Done():
	}
	// The replica closes while requests still run. Those that it acknowledges must not be lost either.
	return errors.Join(err, replica.Close(), server.Close())
}

// ask lets a running node carry out a command.
func ask(endpoint, command, argument string) error {
	response, err := http.PostForm("http://"+endpoint+"/"+command, url.Values{"argument": {argument}})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return nil
}
