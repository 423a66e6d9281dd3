package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"balsa/raft"
)

func TestAsk(t *testing.T) {
	none := func(c *Config) { c.Cluster = func() [16]byte { return [16]byte{} } }
	in := func(id byte) func(*Config) {
		return func(c *Config) { c.Cluster = func() [16]byte { return [16]byte{id} } }
	}
	for _, tt := range []struct {
		name          string
		asker, asked  func(*Config)
		want          error
		answeringNode raft.NodeID
	}{
		{"neither has a cluster", none, none, nil, 2},
		{"only the asker has one", in(1), none, nil, 2},
		{"only the other has one", none, in(1), nil, 2},
		{"both have the same", in(1), in(1), nil, 2},
		{"both have another", in(1), in(2), WrongCluster, 2},
		{"two nodes with one ID", none, func(c *Config) { none(c); c.Node = 1 }, DuplicateID, 1},
		{"itself", none, func(c *Config) { none(c); c.Node, c.Instance = 1, instanceOf(1) }, SelfConnection, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newDirectory()
			h := &host{admission: func(from Identity) Admission { return Admission{AdmissionPending, from.Node.String() + " is unknown"} }}
			refuseAll := func(c *Config) { c.Admit = func(Identity) error { return errors.New("no node is admitted") } }
			b := start(t, d, 2, h, tt.asked, refuseAll)
			a := start(t, d, 1, &host{}, tt.asker)
			answer, peer, err := a.AskAdmission(t.Context(), b.addr)
			if peer.Node != tt.answeringNode || peer.Instance != b.config.Instance || peer.Cluster != b.config.Cluster() {
				t.Errorf("answered by %s", peer)
			}
			if tt.want != nil {
				if !errors.Is(err, tt.want) {
					t.Errorf("%v, want %v", err, tt.want)
				}
				return
			}
			if want := (Admission{AdmissionPending, "n1 is unknown"}); err != nil || answer != want {
				t.Errorf("%+v, %v; want %+v", answer, err, want)
			}
			eventually(t, "the connection is closed", func() bool { return b.Stats().Connections == 0 })
		})
	}
}

func TestAskBootstrapReturnsTheAnswerToThePlan(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, &host{bootstrap: func(plan []byte) []byte { return append([]byte("yes to "), plan...) }})
	a := start(t, d, 1, &host{})
	plan := []byte("a plan")
	answer, peer, err := a.AskBootstrap(t.Context(), 2, []string{b.addr}, plan)
	if want := append([]byte("yes to "), plan...); err != nil || !bytes.Equal(answer, want) || peer.Node != 2 {
		t.Errorf("%q, %v; want %q", answer, err, want)
	}
}

func TestReportsAreOnlyForMembers(t *testing.T) {
	cluster := func(id byte) func(*Config) {
		return func(c *Config) { c.Cluster = func() [16]byte { return [16]byte{id} } }
	}
	removed := func(c *Config) {
		c.Admit = func(Identity) error { return &Refusal{Code: Removed, Message: "start it with an empty directory"} }
	}
	for _, tt := range []struct {
		name         string
		asker, asked func(*Config)
		want         error
	}{
		{"the same cluster", cluster(1), cluster(1), nil},
		{"another cluster", cluster(1), cluster(2), WrongCluster},
		{"no cluster yet", cluster(0), cluster(1), WrongCluster},
		{"a member asks a node that wants to join", cluster(1), cluster(0), nil},
		{"two nodes without a cluster", cluster(0), cluster(0), WrongCluster},
		{"removed", func(*Config) {}, removed, Removed},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := newDirectory()
			start(t, d, 2, &host{report: []byte("healthy")}, tt.asked)
			a := start(t, d, 1, &host{}, tt.asker)
			if report, err := a.AskReport(t.Context(), 2); !errors.Is(err, tt.want) || (err == nil) != (string(report) == "healthy") {
				t.Errorf("%q, %v; want %v", report, err, tt.want)
			}
		})
	}
}

func TestReportSizeIsLimited(t *testing.T) {
	d := newDirectory()
	h := &host{report: make([]byte, MaxReport)}
	start(t, d, 2, h)
	a := start(t, d, 1, &host{})
	if report, err := a.AskReport(t.Context(), 2); err != nil || len(report) != MaxReport {
		t.Errorf("%d bytes, %v", len(report), err)
	}
	h.report = make([]byte, MaxReport+1)
	if _, err := a.AskReport(t.Context(), 2); err == nil {
		t.Error("too long a report arrived")
	}
}

func TestAskGivesUp(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, &host{})
	if _, _, err := a.AskAdmission(t.Context(), "127.0.0.1:1"); err == nil || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("no node at the address: %v", err)
	}
	silent := rawServer(t, identityOf(2), func(nc net.Conn) { io.Copy(io.Discard, nc) })
	eventually(t, "a node is connected and does not answer in time", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, peer, err := a.AskAdmission(ctx, silent)
		return errors.Is(err, context.DeadlineExceeded) && peer.Node == 2
	})
	b := start(t, d, 2, &host{bootstrap: func([]byte) []byte { return make([]byte, maxAnswer+1) }})
	if _, _, err := a.AskBootstrap(t.Context(), 2, []string{b.addr}, nil); err == nil {
		t.Error("too long an answer arrived")
	}
}
