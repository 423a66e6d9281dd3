package rpc

import (
	"context"
	"errors"
	"time"

	"balsa/raft"
)

// run is the sender's goroutine. It connects when a connection is needed.
func (s *sender) run(ctx context.Context) {
	for s.waitUntilNeeded(ctx) {
		if err := s.connectAndServe(ctx); err != nil {
			s.peer.report(err)
			s.drop()
			s.backOff(ctx)
		}
	}
}

// connectAndServe returns an error if it cannot connect, and nil once the connection has ended.
func (s *sender) connectAndServe(ctx context.Context) error {
	release, err := s.peer.t.reserveOutgoing(s.peer.id)
	if err != nil {
		return err
	}
	defer release()
	c, err := s.peer.t.connectTo(ctx, classRaft, s.peer.id)
	if err != nil {
		return err
	}
	s.peer.report(nil)
	s.peer.counters.connections.Add(1)
	if s.instance != c.peer.Instance && s.instance != (raft.InstanceID{}) {
		// The peer was replaced by one with another data directory. The queued
		// messages refer to the log of the old one.
		s.drop()
	}
	s.instance = c.peer.Instance
	s.serve(c)
	return nil
}

// serve sends messages over one connection until it breaks.
func (s *sender) serve(c *conn) {
	t := s.peer.t
	release := t.track(c)
	t.links.up(s.peer.id)
	s.connected.Store(true)
	replied := s.transmit(c)
	s.connected.Store(false)
	release()
	if _, refused := errors.AsType[*Refusal](c.cause()); !refused { // release has reported that
		t.log.Debug("connection to peer lost", "peer", s.peer.id, "error", c.cause())
	}
	t.connectionLost(s.peer.id, c.cause())
	if replied || c.unused.Load() && s.isEmpty() { // Transport.Connect may open a connection that gets no calls
		s.pause.reset()
	} else {
		// The peer accepted the connection but replied to nothing. Without a pause,
		// this node would reconnect in a tight loop.
		s.backOff(t.ctx)
	}
}

// waitUntilNeeded returns true when a message is queued or the host asks for a connection, and
// false when ctx ends or the transport has forgotten the peer.
func (s *sender) waitUntilNeeded(ctx context.Context) bool {
	for s.isEmpty() {
		select {
		case <-s.wake:
		case <-s.connect:
			return ctx.Err() == nil
		case <-s.recheck:
			if s.peer.forgetIfFormer() {
				return false
			}
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

func (s *sender) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting) == 0
}

// backOff waits before the next connection attempt.
func (s *sender) backOff(ctx context.Context) {
	timer := time.NewTimer(s.pause.delay())
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.redial:
		s.pause.reset()
	case <-ctx.Done():
	}
}

// drop empties the queue. Messages to an unreachable peer would be outdated by the time
// it can be reached.
func (s *sender) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peer.counters.dropped.Add(uint64(len(s.waiting)))
	clear(s.waiting)
	s.waiting, s.bytes = s.waiting[:0], 0
}
