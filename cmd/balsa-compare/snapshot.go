package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
)

// snapshotFlags make balsa log its transfers, and keep etcd from sending its log instead of a snapshot.
var snapshotFlags = map[system][]string{
	balsaStore: {"--log-level", "info", "--log-format", "json"},
	etcd:       {"--snapshot-catchup-entries=10"},
}

// prepareSnapshot adds a node, but counts only the transfer of its snapshot. The whole
// time would be unfair to etcd, whose new node may wait for a timeout before it serves clients.
func prepareSnapshot(ctx context.Context, _ options, c *contestant) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute) // replaces the 10 s that balsa's client allows each write
	defer cancel()
	if err := c.awaitTransactions(ctx); err != nil {
		return err
	}
	if err := prepareNewNodes(ctx, c, contents{keys: 100 << 20 / c.load.size, size: c.load.size, random: true}); err != nil {
		return err
	}
	addNode := c.once
	c.once = func(ctx context.Context) (result, error) {
		r, err := addNode(ctx)
		if err != nil {
			return r, err
		}
		log, err := os.ReadFile(c.node(c.leader + 1).logFile())
		if err == nil {
			r.median, err = transferTime(log)
		}
		return r, err
	}
	return nil
}

// awaitTransactions waits until the store accepts transactions. balsa's leader rejects them until it knows the other
// nodes' versions, which takes a few round trips.
func (c *contestant) awaitTransactions(ctx context.Context) error {
	db, err := c.openDatabase()
	if err != nil {
		return err
	}
	for ; ; sleep(ctx, 100*time.Millisecond) {
		_, err := db.txn(ctx, []string{"first"}, []string{""}, nil)
		failure, ok := errors.AsType[*client.Error](err)
		unsupported := ok && failure.Problem != nil && failure.Problem.Type == wire.UnsupportedCommand
		if !unsupported {
			return err
		}
	}
}

// transferTime returns how long the first successful transfer took, according to the leader's log.
func transferTime(log []byte) (time.Duration, error) {
	var began time.Time
	for text := range bytes.Lines(log) {
		var line struct {
			Msg      string
			Time, TS string // balsa's and etcd's
		}
		json.Unmarshal(text, &line) // a line that is not JSON matches no event
		balsaTime, _ := time.Parse(time.RFC3339, line.Time)
		etcdTime, _ := time.Parse("2006-01-02T15:04:05Z0700", line.TS)
		at := cmp.Or(balsaTime, etcdTime)
		switch event, _, _ := strings.Cut(line.Msg, ":"); event {
		case "sending a snapshot", "sending database snapshot":
			began = at
		case "the follower has received the snapshot", "sent database snapshot":
			if !began.IsZero() {
				return at.Sub(began), nil
			}
		}
	}
	return 0, errors.New("the leader has logged no transfer of a snapshot")
}
