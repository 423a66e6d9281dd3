package rpc

import (
	"errors"
	"testing"
	"time"

	"balsa/raft"
)

func TestRoundTripIsThatOfTheFarthestPeer(t *testing.T) {
	var r roundTrips
	for i, step := range []struct {
		what         string
		peer         raft.NodeID
		sample, want time.Duration // in milliseconds
	}{
		{"a suspended peer", 2, 4000, 0},
		{"a near peer", 2, 1, 1},
		{"a far peer", 3, 160, 160},
		{"a slow answer", 2, 300, 160},
		{"a second one", 2, 300, 160},
		{"the peer has moved away", 2, 300, 300},
		{"and back", 2, 1, 160},
		{"the far peer is forgotten", 2, 1, 1},
	} {
		if r.add(step.peer, step.sample*time.Millisecond, time.Unix(15*int64(i), 0)); r.longest != step.want*time.Millisecond {
			t.Errorf("%s: got %v, want %dms", step.what, r.longest, step.want)
		}
	}
}

func TestPingLeavesNoConnection(t *testing.T) {
	d := newDirectory()
	a, b := start(t, d, 1, &host{}), start(t, d, 2, &host{})
	if _, err := a.Ping(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the connection is closed", func() bool { return b.Stats().Connections == 0 })
	if refused := b.Stats().RefusedConnections; refused != 0 || len(b.host.losses()) != 0 {
		t.Errorf("the peer has counted %d refusals, and the losses %v", refused, b.host.losses())
	}
	if _, err := a.Ping(t.Context(), 3); !errors.Is(err, ErrUnreachable) {
		t.Errorf("an unknown peer: %v", err)
	}
}
