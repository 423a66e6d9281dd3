package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

// runEtcd runs the etcd server with its defaults.
func runEtcd(n node) error {
	var cluster []string
	for i, address := range n.Peer {
		cluster = append(cluster, fmt.Sprintf("node%d=http://%s", i+1, address))
	}
	api, peer, state := "http://"+n.own().API, "http://"+n.own().Peer, "new"
	if n.Joins != nil {
		cluster, state = append(cluster, fmt.Sprintf("node%d=%s", n.ID, peer)), "existing"
	}
	etcdmain.Main([]string{os.Args[0], fmt.Sprintf("--name=node%d", n.ID), "--data-dir=" + n.Directory,
		"--listen-client-urls=" + api, "--advertise-client-urls=" + api,
		"--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
		"--initial-cluster=" + strings.Join(cluster, ","), "--initial-cluster-state=" + state})
	return errors.New("etcd has ended")
}
