package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/api/client"
	"balsa/api/wire"
)

// contents describes the data that a release has acknowledged. Each archive in testdata has it in
// the file contents.json.
type contents struct {
	Items   []client.Item
	Deleted []string
	// Request is the Idempotency-Key of the last write of a session, and Response its response.
	Request, Response string
}

const (
	contentsFile = "contents.json"
	// sessionWrite is the request that contents.Request belongs to.
	sessionWrite = "PUT /api/kv/once"
)

// TestRecord writes testdata/COMMIT. It only runs with -record.
func TestRecord(t *testing.T) {
	if *record == "" {
		t.Skip("add -record COMMIT to write the test data of a release")
	}
	i := slices.IndexFunc(releases, func(r release) bool { return strings.HasPrefix(r.commit, *record) })
	if i < 0 {
		t.Fatalf("%s is not a release: add it to the list in releases_test.go", *record)
	}
	r := releases[i]
	program := r.program(t)
	check(t, os.MkdirAll(r.file(""), 0o777))
	t.Run("stopped", func(t *testing.T) { recordDirectory(t, program, r.file("stopped.zip"), (*node).stop) })
	t.Run("killed", func(t *testing.T) { recordDirectory(t, program, r.file("killed.zip"), (*node).kill) })
	t.Run("files", func(t *testing.T) { recordFiles(t, program, r.file("files.zip")) })
}

// recordDirectory archives the data directory of node 1, the only one of its cluster. The first
// half of the data is in the state only, because the log is compacted. After a kill, the second
// half is in the log only.
func recordDirectory(t *testing.T, program, archive string, end func(*node)) {
	dir := t.TempDir()
	n := startNode(t, program, filepath.Join(dir, "data"), shortLog(t, program)...)
	var c contents
	c.write(t, n.api, "first/")
	n.stop() // flushes the state, so that the log can be compacted
	n.start()
	c.write(t, n.api, "second/")
	if status := decode[wire.ClusterStatus](t, send(t, n.api, "GET /api/cluster", "").body); status.FirstIndex < 100 {
		t.Fatalf("the log is not compacted: it begins at %d", status.FirstIndex)
	}
	end(n)
	c.save(t, dir)
	zipDir(t, dir, archive)
}

// shortLog returns the flags that make a node compact its log early.
func shortLog(t *testing.T, program string) []string {
	if strings.Contains(mustRun(t, "", program, "serve", "--help"), "--log-retention") {
		return []string{"--log-retention", "32"}
	}
	return []string{"--log-tail", "32"}
}

// recordFiles archives the files that the commands of a release write.
func recordFiles(t *testing.T, program, archive string) {
	dir := t.TempDir()
	n := startNode(t, program, t.TempDir())
	var c contents
	c.write(t, n.api, "first/")
	c.save(t, dir)
	if strings.Contains(mustRun(t, "", program, "--help"), "\n  backup ") {
		mustRun(t, dir, program, "backup", "backup", "--endpoints", n.api)
		writeFile(t, filepath.Join(dir, "export.jsonl"), mustRun(t, dir, program, "export", "--endpoints", n.api))
	}
	mustRun(t, dir, program, "torture", "--duration", "2s", "--rate", "150", "--record", "history.jsonl", "--endpoints", n.api)
	writeFile(t, filepath.Join(dir, "check.json"), mustRun(t, dir, program, "check", "history.jsonl", "--output", "json"))
	for seed := range 3 {
		mustRun(t, dir, program, "sim", "--seed", fmt.Sprint(seed+1), "--ticks", "100", "--record", fmt.Sprintf("scenario-%d.txt", seed+1))
	}
	zipDir(t, dir, archive)
}

// write uses each kind of write that the node knows, with keys that begin with the prefix.
func (c *contents) write(t *testing.T, address, prefix string) {
	t.Helper()
	cl, err := client.New(client.Config{Addresses: []string{address}, WithoutBatches: true})
	check(t, err)
	defer cl.Close()
	var keys []string
	put := func(key string, value []byte) {
		_, err := cl.Put(t.Context(), []byte(prefix+key), value)
		check(t, err)
		keys = append(keys, prefix+key)
	}
	put("large", bytes.Repeat([]byte("a large value "), 20_000))
	put("empty", nil)
	put("bytes\x00\xff", []byte{0, 0xff, '\n'})
	put("text/ünï côde", []byte("✓"))
	for i := range 120 {
		put(fmt.Sprint("key-", i%100), fmt.Append(nil, "value ", i))
	}
	revision, err := cl.CompareAndSet(t.Context(), []byte(prefix+"deleted"), 0, []byte("gone"))
	check(t, err)
	_, err = cl.CompareAndDelete(t.Context(), []byte(prefix+"deleted"), revision)
	check(t, err)
	c.Deleted = append(c.Deleted, prefix+"deleted")

	post := func(request, body string, headers ...string) string {
		r := send(t, address, request, body, headers...)
		if r.status != http.StatusOK {
			t.Fatalf("%s: status %d: %s", request, r.status, r.body)
		}
		return r.body
	}
	// Lifetimes count only the time during which the cluster runs, so the files do not age.
	if strings.Contains(post("GET /spec", ""), `"/api/txn"`) {
		post("PUT /api/kv/"+prefix+"expiring?ttl=720h", "has a lifetime")
		owner := decode[wire.Session](t, post("POST /api/sessions", `{"ttl":"720h"}`))
		post(fmt.Sprintf("PUT /api/kv/%sowned?session=%d", prefix, owner.Session), "belongs to a session")
		_, err = cl.Txn(t.Context(), client.Txn{Then: []client.Op{client.PutOp([]byte(prefix+"txn"), []byte("both")), client.DeleteOp([]byte(prefix + "key-0"))}})
		check(t, err)
		keys = append(slices.DeleteFunc(keys, func(key string) bool { return key == prefix+"key-0" }), prefix+"expiring", prefix+"owned", prefix+"txn")
		c.Deleted = append(c.Deleted, prefix+"key-0")
	}
	c.Request = fmt.Sprintf(`"%d-1"`, decode[wire.Session](t, post("POST /api/sessions", "")).Session)
	c.Response = post(sessionWrite, "once", wire.HeaderIdempotencyKey, c.Request)

	c.Items = slices.DeleteFunc(c.Items, func(item client.Item) bool { return string(item.Key) == "once" })
	slices.Sort(keys)
	for _, key := range append(slices.Compact(keys), "once") {
		item, err := cl.Get(t.Context(), []byte(key))
		check(t, err)
		item.Applied = 0
		c.Items = append(c.Items, item)
	}
}

func (c *contents) save(t *testing.T, dir string) {
	text, err := json.Marshal(c)
	check(t, err)
	writeFile(t, filepath.Join(dir, contentsFile), string(text))
}
