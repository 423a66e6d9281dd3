package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"slices"
	"strconv"
	"time"

	"balsa/api/client"
	"balsa/kv/history"
)

// operationTimeout is less than the time for which torture waits for a driver.
const operationTimeout = 2 * time.Second

// drive is the driver of one client of torture: see docs/drivers/README.md. Without a driver,
// torture would need all of balsa's API, with sessions and watches.
func drive(addresses []string) error {
	number, err := strconv.Atoi(os.Getenv("BALSA_CLIENT"))
	if err != nil {
		return err
	}
	// The client stays with its node, so that a leader that was cut off is still asked.
	c, err := client.New(client.Config{Addresses: []string{addresses[number%len(addresses)]}, WithoutSessions: true, WithoutBatches: true})
	if err != nil {
		return err
	}
	defer c.Close()
	requests, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var in history.Input
		if err := requests.Decode(&in); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := answers.Encode(answer(c, in)); err != nil {
			return err
		}
	}
}

func answer(c *client.Client, in history.Input) history.Output {
	ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
	defer cancel()
	key, value := []byte(in.Key), []byte(in.Value)
	var item client.Item
	var err error
	if isStore() && !slices.Contains([]history.Kind{history.Get, history.Put, history.Delete}, in.Kind) {
		return history.Output{Outcome: "unsupported"}
	}
	switch in.Kind {
	case history.Get:
		if item, err = c.Get(ctx, key); err == nil {
			return history.Output{Outcome: history.OK, Found: true, Value: history.Text(item.Value)}
		}
	case history.Put:
		_, err = c.Put(ctx, key, value)
	case history.Delete:
		_, err = c.Delete(ctx, key)
	case history.Create:
		if _, err = c.CompareAndSet(ctx, key, 0, value); errors.Is(err, client.ErrConflict) {
			return history.Output{Outcome: history.Conflict}
		}
	default:
		// torture compares values, but the store compares revisions. If the revision changes after
		// this read, the value may still be the same: then the request fails, without a conflict.
		item, err = c.Get(ctx, key)
		switch {
		case errors.Is(err, client.ErrNotFound), err == nil && history.Text(item.Value) != in.From:
			return history.Output{Outcome: history.Conflict}
		case err == nil && in.Kind == history.CompareAndSet:
			_, err = c.CompareAndSet(ctx, key, item.Revision, value)
		case err == nil:
			_, err = c.CompareAndDelete(ctx, key, item.Revision)
		}
	}
	switch {
	case err == nil, errors.Is(err, client.ErrNotFound):
		return history.Output{Outcome: history.OK}
	case errors.Is(err, client.ErrOutcomeUnknown):
		return history.Output{Outcome: history.Unknown}
	}
	return history.Output{Outcome: history.Failed}
}
