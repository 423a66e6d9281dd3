package balsatest_test

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/cmd/balsa/balsatest"
)

func TestValueSurvivesLeader(t *testing.T) {
	cluster := balsatest.Start(t, 3)
	c := cluster.Client()
	if _, err := c.Put(t.Context(), []byte("color"), []byte("blue")); err != nil {
		t.Fatal(err)
	}
	cluster.Stop(cluster.Leader())
	if item, err := c.Get(t.Context(), []byte("color")); err != nil || string(item.Value) != "blue" {
		t.Fatalf("got %q, %v", item.Value, err)
	}
}

func TestAllNodesRestartWithDataAndAddresses(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 2, 3} {
		began := time.Now()
		cluster := balsatest.Start(t, nodes)
		t.Logf("%d nodes were ready after %v", nodes, time.Since(began))
		c, addresses := cluster.Client(), cluster.Addresses()
		if _, err := c.PutExpiring(t.Context(), []byte("k"), []byte("v"), time.Hour); err != nil { // needs a raised state version
			t.Fatal(err)
		}
		for id := 1; id <= nodes; id++ {
			cluster.Stop(id)
			cluster.Stop(id)
		}
		for id := 1; id <= nodes; id++ {
			cluster.Restart(id)
		}
		cluster.Restart(cluster.Leader()) // while it runs
		if item, err := c.Get(t.Context(), []byte("k")); err != nil || string(item.Value) != "v" {
			t.Errorf("%d nodes: got %q, %v", nodes, item.Value, err)
		}
		if now := cluster.Addresses(); len(now) != nodes || !slices.Equal(now, addresses) {
			t.Errorf("the addresses were %v, and are %v", addresses, now)
		}
	}
}

func TestIsolatedLeaderFallsBehind(t *testing.T) {
	t.Parallel()
	cluster := balsatest.Start(t, 3)
	old, key := cluster.Leader(), []byte("k")
	cluster.Isolate(old)
	if _, err := clientOf(t, cluster, cluster.Leader(), time.Minute).Put(t.Context(), key, []byte("v")); err != nil {
		t.Fatal(err)
	}
	patient, impatient := clientOf(t, cluster, old, time.Minute), clientOf(t, cluster, old, 300*time.Millisecond)
	for range 2 {
		if _, err := patient.Status(t.Context()); err != nil {
			t.Errorf("clients do not reach the isolated node: %v", err)
		}
		if item, err := impatient.Get(t.Context(), key); err == nil || errors.Is(err, client.ErrNotFound) {
			t.Fatalf("the isolated node has answered a linearizable read: %q, %v", item.Value, err)
		}
		cluster.Restart(old)
	}
	cluster.Reconnect(old)
	if item, err := patient.Get(t.Context(), key); err != nil || string(item.Value) != "v" {
		t.Errorf("got %q, %v", item.Value, err)
	}
}

func TestCrashGivesNoResponseAndKeepsData(t *testing.T) {
	t.Parallel()
	cluster := balsatest.Start(t, 3)
	c, old, key := cluster.Client(), cluster.Leader(), []byte("k")
	if _, err := c.Put(t.Context(), key, []byte("v")); err != nil {
		t.Fatal(err)
	}
	// This request is running: the node has asked for its body. Stop would wait for that.
	conn, err := net.Dial("tcp", cluster.Addresses()[old-1])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "PUT /api/kv/other HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
	responses := bufio.NewReader(conn)
	if r, err := http.ReadResponse(responses, nil); err != nil || r.StatusCode != http.StatusContinue {
		t.Fatalf("got %v, %v", r, err)
	}
	cluster.Crash(old)
	cluster.Crash(old)
	if rest, _ := io.ReadAll(responses); len(rest) > 0 {
		t.Errorf("the crashed node has sent %q", rest)
	}
	if cluster.Leader() == old {
		t.Error("the crashed node leads")
	}
	cluster.Restart(old)
	if item, err := clientOf(t, cluster, old, time.Minute).Get(t.Context(), key); err != nil || string(item.Value) != "v" {
		t.Errorf("got %q, %v", item.Value, err)
	}
}

func clientOf(t *testing.T, cluster *balsatest.Cluster, id int, timeout time.Duration) *client.Client {
	c, err := client.New(client.Config{Addresses: cluster.Addresses()[id-1 : id], Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}
