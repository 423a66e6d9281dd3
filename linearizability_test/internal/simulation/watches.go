package simulation

import (
	"context"
	"time"
)

// startWatches follows the keys on each server. The two watches of a server get different parts of the same
// transactions.
func (w *world) startWatches() {
	for _, s := range w.all() {
		w.clients.Go(func() { w.follow(s, "k", sharedPrefix+"0") })
		w.clients.Go(func() { w.follow(s, samplePrefix, sharedPrefix+"1") })
	}
}

// follow watches keys until clientsStop is closed. It reconnects now and then, because the events can only be
// checked when their response has ended.
func (w *world) follow(s *server, prefixes ...string) {
	for after := uint64(0); ; {
		select {
		case <-w.clientsStop:
			return
		case <-time.After(w.upTo(100 * time.Millisecond)):
		}
		p := s.process()
		if p == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		until, err := w.api.Watch(ctx, p.endpoint(), after, prefixes...)
		cancel()
		if err != nil {
			w.violation("%v", err)
			return
		}
		if until > after {
			w.seen.watchesChecked.Add(1)
		}
		after = until
	}
}
