package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
)

func Example() {
	// In your program, use the addresses of the nodes, such as "localhost:3001".
	address, stop := apitest.Serve()
	defer stop()

	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	ctx := context.Background()
	if _, err := c.Put(ctx, []byte("hello"), []byte("world")); err != nil {
		log.Fatal(err)
	}
	item, err := c.Get(ctx, []byte("hello"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", item.Value)

	_, err = c.Get(ctx, []byte("missing"))
	fmt.Println(errors.Is(err, client.ErrNotFound))
	// Output:
	// world
	// true
}

// connect returns a client of a new, empty store, and a function that closes both.
func connect() (*client.Client, func()) {
	address, stop := apitest.Serve()
	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		log.Fatal(err)
	}
	return c, func() { c.Close(); stop() }
}

// Two writers have seen the same revision. Only the first one succeeds.
func ExampleClient_CompareAndSet() {
	c, done := connect()
	defer done()
	ctx, key := context.Background(), []byte("config")

	seen, err := c.CompareAndSet(ctx, key, 0, []byte("v1")) // 0: the key must not exist
	if err != nil {
		log.Fatal(err)
	}
	for _, value := range []string{"v2", "v3"} {
		switch _, err := c.CompareAndSet(ctx, key, seen, []byte(value)); {
		case err == nil:
			fmt.Println(value, "is written")
		case errors.Is(err, client.ErrConflict):
			fmt.Println(value, "is not: read the key again")
		default:
			log.Fatal(err)
		}
	}
	// Output:
	// v2 is written
	// v3 is not: read the key again
}

// A worker takes a job: the job leaves the queue at the moment at which it begins to run.
func ExampleClient_Txn() {
	c, done := connect()
	defer done()
	ctx := context.Background()

	queued, err := c.Put(ctx, []byte("queue/7"), []byte("resize the images"))
	if err != nil {
		log.Fatal(err)
	}
	_, err = c.Txn(ctx, client.Txn{
		If:   []client.Condition{{Key: []byte("queue/7"), Revision: queued}},
		Then: []client.Op{client.DeleteOp([]byte("queue/7")), client.PutOp([]byte("running/7"), []byte("worker-a"))},
	})
	if err != nil {
		log.Fatal(err)
	}
	for item, err := range c.All(ctx, nil, client.ListOptions{}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s = %s\n", item.Key, item.Value)
	}
	// Output:
	// running/7 = worker-a
}

// A watch that starts after a revision misses no later change, even if it starts late.
func ExampleClient_Watch() {
	c, done := connect()
	defer done()
	ctx := context.Background()

	first, err := c.Put(ctx, []byte("app/a"), []byte("1"))
	if err != nil {
		log.Fatal(err)
	}
	last, err := c.Put(ctx, []byte("app/b"), []byte("2"))
	if err != nil {
		log.Fatal(err)
	}
	for update, err := range c.Watch(ctx, []byte("app/"), first) {
		if err != nil {
			log.Fatal(err)
		}
		for _, change := range update.Changes {
			fmt.Printf("%s = %s\n", change.Key, change.Value)
		}
		if update.Revision >= last {
			break
		}
	}
	// Output:
	// app/b = 2
}

// Writes through a lock fail once another process could hold it.
func ExampleSession_Lock() {
	c, done := connect()
	defer done()
	ctx := context.Background()

	session, err := c.OpenSession(ctx, time.Minute) // to survive outages, see the service example
	if err != nil {
		log.Fatal(err)
	}
	defer session.Close(context.WithoutCancel(ctx)) // even if a signal has cancelled ctx
	lock, err := session.Lock(ctx, []byte("locks/nightly"), []byte("host1"))
	if err != nil {
		log.Fatal(err)
	}
	_, err = lock.Put(ctx, []byte("report"), []byte("done"))
	fmt.Println("with the lock:", err)

	if err := lock.Unlock(ctx); err != nil {
		log.Fatal(err)
	}
	_, err = lock.Put(ctx, []byte("report"), []byte("late"))
	fmt.Println("lock is lost:", errors.Is(err, client.ErrLockLost))
	// Output:
	// with the lock: <nil>
	// lock is lost: true
}
