package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"balsa/api/client"
)

// service is an instance of a program that runs for months.
type service struct {
	client  *client.Client
	address string
	// session is the latest session, or nil before the first.
	session atomic.Pointer[client.Session]
	// instances has the registrations of all instances. During an outage, it keeps the last known ones.
	instances atomic.Pointer[map[string]string]
}

// run keeps the service registered and up to date until ctx ends. It fails only if the cluster was
// replaced, which needs a new client.
//
// Ending ctx releases all locks. To let running requests finish, shut down your HTTP server first.
func (s *service) run(ctx context.Context) error {
	var following sync.WaitGroup
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	following.Go(func() {
		for ctx.Err() == nil {
			logAndPause(ctx, s.follow(ctx))
		}
	})
	for ctx.Err() == nil {
		err := s.register(ctx)
		if errors.Is(err, client.ErrOtherCluster) && !errors.Is(err, client.ErrSessionEnded) {
			return err
		}
		logAndPause(ctx, err)
	}
	return nil
}

func logAndPause(ctx context.Context, err error) {
	if ctx.Err() == nil {
		log.Printf("trying again in a second: %v", err)
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Second):
	}
}

// register opens a session, and lists this instance until the session or ctx ends.
func (s *service) register(ctx context.Context) error {
	session, err := s.client.OpenSession(ctx, 10*time.Second)
	if err != nil {
		return err
	}
	defer func() {
		// A signal may have cancelled ctx. If Close fails, the session expires.
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		_ = session.Close(closing)
	}()
	s.session.Store(session)
	if _, err := session.Put(ctx, []byte("services/web/"+s.address), fmt.Appendf(nil, `{"address":%q}`, s.address)); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-session.Context().Done():
		return context.Cause(session.Context())
	}
}

// follow keeps s.instances up to date until the cluster has been away for too long, or ctx ends.
func (s *service) follow(ctx context.Context) error {
	instances := map[string]string{}
	for update, err := range s.client.Follow(ctx, []byte("services/web/")) {
		if err != nil {
			return err
		}
		if update.Full {
			clear(instances)
		}
		for _, change := range update.Changes {
			if change.Deleted {
				delete(instances, string(change.Key))
			} else {
				instances[string(change.Key)] = string(change.Value)
			}
		}
		s.instances.Store(new(maps.Clone(instances)))
	}
	return nil
}

// writeReport handles a request, whose caller may cancel ctx at any moment. It fails during an outage.
func (s *service) writeReport(ctx context.Context, report string) error {
	session := s.session.Load()
	if session == nil {
		return errors.New("the service is starting")
	}
	lock, err := session.Lock(ctx, []byte("locks/report"), []byte(s.address))
	if err != nil {
		return err
	}
	defer lock.Unlock(ctx) // if this fails, the release continues in the background
	_, err = lock.Put(ctx, []byte("report"), []byte(report))
	return err
}

// A session and a watch survive a failover, but not a long outage. A service restarts each in a loop.
func Example_service() {
	c, done := connect() // in your program: client.New
	defer done()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	s := &service{client: c, address: "10.0.0.5:8080"}

	go func() { // stands for an HTTP server, and then for Ctrl-C
		defer stop()
		for s.writeReport(ctx, "done") != nil && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		fmt.Println("the report is written")
	}()
	if err := s.run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: the report is written
}
