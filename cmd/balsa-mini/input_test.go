package main

import (
	"encoding/json"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"balsa/api/wire"
)

func TestBadFlagsAreExplained(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	refused := func(id int, flags, want string) {
		t.Helper()
		p := c.exec(id, strings.Fields(flags)...)
		if code := p.Wait(); code <= 0 || !strings.Contains(p.Output().String(), want) {
			t.Errorf("%s: exit code %d and %q, want %q", flags, code, p.Output(), want)
		}
	}
	itself := strings.Replace(c.gossip[1], ":", ":0", 1) // in another spelling
	c.running[1] = c.exec(1, "--node_id", "first", "--seed-gossip-addrs", itself)
	c.mustWrite(1, "x", "1")
	for flags, want := range map[string]string{
		"--id 0":                           "are required",
		"--rpc-addr=":                      "are required",
		"serve":                            `unexpected argument "serve"`,
		"--api-addr=":                      "want HOST:PORT",
		"--api-addr 3001":                  "want HOST:PORT",
		"--rpc-addr 127.0.0.1:0":           "want HOST:PORT",
		"--api-addr " + c.api[1]:           "choose another --api-addr",
		"--gossip-addr " + c.rpc[2]:        "choose another --gossip-addr",
		"--advertise-rpc-addr 0.0.0.0:400": "cannot reach each other",
		"--seed-gossip-addrs 127.0.0.1":    "cannot reach each other",
		"--seed-gossip-addrs name:99999":   "cannot reach each other",
		"--seed-gossip-addrs 0.0.0.0:400":  "cannot reach each other",
		"--seed-gossip-addrs=":             "cannot reach each other",
		"--data-dir " + c.dataDir(1):       "not used by another server",
	} {
		refused(2, flags, want)
	}
	if _, err := os.Stat(c.dataDir(2)); err == nil {
		t.Error("a server with bad flags has created its directory")
	}

	c.kill(1)
	refused(1, "--id 2", "belongs to --id 1")
	refused(1, "--rpc-addr "+c.rpc[2], "RPC address "+c.rpc[1])
	c.start(1)
	c.mustRead(1, "x", "1")
}

func TestSeedThatDoesNotResolveCountsAsDown(t *testing.T) {
	t.Parallel()
	gone := strings.Repeat("x", 64) + ":9000" // too long for DNS, so no query leaves this machine
	c := newCluster(t)
	c.start(1)
	c.mustWrite(1, "x", "1")
	c.kill(1)
	c.running[1] = c.exec(1, "--seed-gossip-addrs", gone)
	c.mustRead(1, "x", "1")
	c.waitForLog(1, "cannot resolve the seed")

	c.running[2] = c.exec(2, "--seed-gossip-addrs", gone)
	c.waitForLog(2, "waits for a seed") // instead of creating a cluster
	c.kill(2)
	c.running[2] = c.exec(2, "--seed-gossip-addrs", gone+","+c.gossip[1])
	c.mustRead(2, "x", "1")
}

func TestResponsesAreThoseOfBalsaServe(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.start(1)
	c.checkResponses()

	// Every field must survive a round trip through the real server's type.
	for path, real := range map[string]any{"/api/cluster": &wire.ClusterStatus{}, "/api/read/empty/value": &wire.ReadResult{}} {
		_, reply := c.request(1, "GET", path, "")
		var got, want map[string]any
		if json.Unmarshal(reply, real) != nil || json.Unmarshal(reply, &got) != nil || json.Unmarshal(toJSON(real), &want) != nil {
			t.Fatalf("%s: cannot decode %s", path, reply)
		}
		for field := range got {
			if !reflect.DeepEqual(got[field], want[field]) {
				t.Errorf("%s: %s is %v, and in balsa serve %v", path, field, got[field], want[field])
			}
		}
	}
}

func TestOnlyStaleReadWorksWithoutMajority(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, os.Args[0]) // a reader's copy may be older than this rule
	c.start(1, 2)
	c.waitForVoters(1, 2)
	c.mustWrite(1, "x", "1")
	c.mustRead(2, "x", "1")
	c.kill(1)
	for path, want := range map[string]int{
		"/api/read/x":                                  noQuorum.Status,
		"/api/read/x?consistency=linearizable":         noQuorum.Status,
		"/api/consistent_read/x":                       noQuorum.Status,
		"/api/read/x?consistency=stale":                http.StatusOK,
		"/api/read/missing?consistency=stale":          keyNotFound.Status,
		"/api/read/x?consistency=stail":                invalidRequest.Status,
		"/api/read/x?consistency=stale&min_revision=9": invalidRequest.Status,
	} {
		if status, reply := c.request(2, "GET", path, ""); status != want {
			t.Errorf("%s: got %d %s, want %d", path, status, reply, want)
		}
	}
}

// checkResponses sends unusual and bad requests to n1, which must be the only server.
func (c *cluster) checkResponses() {
	for _, key := range []string{"hello", "a/b", "a%2Fb", "../x", "100%", "ü ?#\x00", "applied", strings.Repeat("k", maxKey)} {
		c.mustWrite(1, key, "<"+key+">")
		if got := c.valueOf(1, key); got != "<"+key+">" {
			c.explain("The key %.50q was set to %.50q, but has the value %.50q.", key, "<"+key+">", got)
		}
	}
	c.mustWrite(1, "empty/value", "")

	before := c.view(1).LastIndex
	for _, bad := range []struct{ method, path, body, want string }{
		{"GET", "/api/read/missing", "", wire.KeyNotFound},
		{"GET", "/api/consistent_read/%ff", "", wire.InvalidRequest},
		{"GET", "/", "", wire.EndpointNotFound},
		{"GET", "/api/write", "", wire.MethodNotAllowed},
		{"POST", "/api/write", "", wire.MalformedRequest},
		{"POST", "/api/write", `{"key":"a","value":1}`, wire.MalformedRequest},
		{"POST", "/api/write", `{"key":"a","value":"b"}{"key":"c","value":"d"}`, wire.MalformedRequest},
		{"POST", "/api/write", `{"key":"a","key":"b","value":"c"}`, wire.MalformedRequest},
		{"POST", "/api/write", `{"key":"a","value":"b","ttl":1}`, wire.MalformedRequest},
		{"POST", "/api/write", "{\"key\":\"a\",\"value\":\"\xff\"}", wire.MalformedRequest},
		{"POST", "/api/write", `{"key":"a"}`, wire.InvalidRequest},
		{"POST", "/api/write", `{"key":"","value":"b"}`, wire.InvalidRequest},
		{"POST", "/api/write", `{"value":"b","key":"` + strings.Repeat("k", maxKey+1) + `"}`, wire.TooLarge},
		{"POST", "/api/write", `{"key":"a","value":"` + strings.Repeat("v", maxBody) + `"}`, wire.TooLarge},
	} {
		var status int
		var reply []byte
		c.waitFor("an answer", func() bool {
			status, reply = c.request(1, bad.method, bad.path, bad.body)
			return !slices.Contains([]int{noResponse, noQuorum.Status}, status)
		})
		var got wire.Problem
		if json.Unmarshal(reply, &got) != nil || got.Detail == "" || status != got.Status ||
			!reflect.DeepEqual(&got, wire.NewProblem(bad.want, got.Detail)) {
			c.explain("The request %s %s %.50s must fail with %s, but got a %d:\n%s", bad.method, bad.path, bad.body, bad.want, status, reply)
		}
	}
	if after := c.view(1).LastIndex; after != before {
		c.explain("Bad requests have appended %d entries. Reject them before Propose.", after-before)
	}
}
