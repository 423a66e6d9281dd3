package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	runNode()
	os.Exit(m.Run())
}

func TestEachSystemExecutesReadsAndWrites(t *testing.T) {
	o := options{duration: 300 * time.Millisecond, keys: 100, etcdClients: 1, data: t.TempDir()}
	program := filepath.Join(o.data, "balsa")
	if err := buildBalsa(t.Context(), program); err != nil {
		t.Fatal(err)
	}
	balsa := variants([]string{program}, []string{"strict", "lazy"}, nil)
	for i, s := range []subject{
		balsa[0], {system: "etcd"}, balsa[1], {system: "hashicorp/raft"}, {system: "dragonboat"}, {system: "ceiling"},
	} {
		goClient := i < 2
		t.Run(fmt.Sprintf("%s,goClient=%t", s.system, goClient), func(t *testing.T) {
			for _, l := range []load{{clients: 1, size: 128}, {clients: 4, size: 4096, reads: true}} {
				l.goClient = goClient
				c, err := start(t.Context(), o, s, l)
				if err != nil {
					t.Fatal(err)
				}
				defer c.stop()
				r, err := c.measure(t.Context(), o)
				if err != nil {
					t.Fatal(err)
				}
				if r.perSecond <= 0 || r.median <= 0 || r.p99 < r.median || r.memory < 1<<20 || r.allCPU < r.leaderCPU {
					t.Errorf("%+v: result %+v", l, r)
				}
			}
		})
	}
}

// oldValue is a store whose reads miss all writes.
type oldValue struct{}

func (oldValue) put(context.Context, string, string) error   { return nil }
func (oldValue) get(context.Context, string) (string, error) { return "old", nil }

func TestStaleReadIsAnError(t *testing.T) {
	w := worker{store: oldValue{}, keys: []string{"k"}, values: make([]string, 1)}
	if err := w.write(t.Context(), 0, 128); err != nil {
		t.Fatal(err)
	}
	if err := w.read(t.Context(), 0); err == nil || !strings.Contains(err.Error(), `"old"`) {
		t.Errorf("the read returned %v", err)
	}
}
