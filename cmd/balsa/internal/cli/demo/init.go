package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"balsa/api/client"
	"balsa/cmd/internal/shell"
)

// initCluster does what balsa init does, once in each run of the demo. If one of the nodes has data, that creates
// no new cluster, but completes one whose first start was interrupted.
func (d *demo) initCluster(ctx context.Context) error {
	if dir := d.unusedNodeDir(); dir != "" {
		return fmt.Errorf("%s may have the data of one: start that node, too, or use a new --data-dir", dir)
	}
	first := d.nodes[0].apiAddr
	c, err := client.New(client.Config{Addresses: []string{first}, TLS: d.api.tls, Token: d.api.token})
	if err != nil {
		return err
	}
	defer c.Close()
	var ids []uint64
	command := []string{"balsa", "init", "--endpoints", first}
	for _, p := range d.nodes {
		ids = append(ids, uint64(p.id))
		command = append(command, strconv.Itoa(p.id))
	}
	for {
		_, err := c.Init(ctx, ids...)
		switch {
		case errors.Is(err, client.ErrUnauthenticated), errors.Is(err, client.ErrForbidden):
			// The user has given the nodes a --token-file.
			return fmt.Errorf("it lacks the right admin; set $BALSA_TOKEN, and run %s", shell.Command(command...))
		case ctx.Err() != nil, !errors.Is(err, client.ErrUnavailable) && !errors.Is(err, client.ErrOutcomeUnknown):
			return err
		}
		d.out.printf("waiting for the nodes: %v", err)
		select {
		case <-ctx.Done():
		case <-time.After(restartPause): // some errors come at once
		}
	}
}

// unusedNodeDir returns the data directory of a node that this run does not start, or "". Init cannot ask that node.
func (d *demo) unusedNodeDir() string {
	files, _ := os.ReadDir(d.dir) // the nodes report an error
	for _, f := range files {
		id, _ := strconv.Atoi(strings.TrimPrefix(f.Name(), "n"))
		if id > len(d.nodes) && exists(nodeDir(d.dir, id)) {
			return nodeDir(d.dir, id)
		}
	}
	return ""
}
