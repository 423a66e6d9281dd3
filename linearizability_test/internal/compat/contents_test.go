package compat

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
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

// write uses each kind of write, with keys that begin with the prefix.
func (c *contents) write(t *testing.T, n *testcluster.Node, prefix string) {
	t.Helper()
	cl := clientOf(t, n)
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
		r := send(t, n.API, request, body, headers...)
		if r.status != http.StatusOK {
			t.Fatalf("%s: status %d: %s", request, r.status, r.body)
		}
		return r.body
	}
	// Lifetimes count only the time during which the cluster runs, so the files do not age.
	waitForTransactions(t, n)
	post("PUT /api/kv/"+prefix+"expiring?ttl=720h", "has a lifetime")
	owner := decode[wire.Session](t, post("POST /api/sessions", `{"ttl":"720h"}`))
	post(fmt.Sprintf("PUT /api/kv/%sowned?session=%d", prefix, owner.Session), "belongs to a session")
	_, err = cl.Txn(t.Context(), client.Txn{Then: []client.Op{client.PutOp([]byte(prefix+"txn"), []byte("both")), client.DeleteOp([]byte(prefix + "key-0"))}})
	check(t, err)
	keys = append(slices.DeleteFunc(keys, func(key string) bool { return key == prefix+"key-0" }), prefix+"expiring", prefix+"owned", prefix+"txn")
	c.Deleted = append(c.Deleted, prefix+"key-0")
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
	writeFile(t, filepath.Join(dir, contentsFile), encode(t, c))
}

// unpack extracts an archive that has a contentsFile.
func (r release) unpack(t *testing.T, name string) (dir string, c contents) {
	t.Helper()
	dir = r.extract(t, name)
	return dir, decode[contents](t, readFile(t, filepath.Join(dir, contentsFile)))
}

// withoutSessions returns the keys that a restore leaves unchanged.
func (c contents) withoutSessions() contents {
	c.Items = slices.DeleteFunc(slices.Clone(c.Items), func(item client.Item) bool { return item.Session != 0 })
	return c
}

// verifyRestored is like verifyKeys, but expects the keys of sessions in new ones, and with new revisions.
func (c contents) verifyRestored(t *testing.T, n *testcluster.Node) error {
	t.Helper()
	errs := []error{c.withoutSessions().verifyKeys(t, n)}
	for _, old := range c.Items {
		if old.Session == 0 {
			continue
		}
		got, err := clientOf(t, n).Get(t.Context(), old.Key)
		isRenewed := got.Session > old.Revision && got.Revision >= got.Session
		if err != nil || !bytes.Equal(got.Value, old.Value) || !isRenewed {
			errs = append(errs, fmt.Errorf("the key %+v is now %+v (error: %v)", old, got, err))
		}
	}
	return errors.Join(errs...)
}

// verify returns an error unless the node has all keys and sessions.
func (c contents) verify(t *testing.T, n *testcluster.Node) error {
	t.Helper()
	err := c.verifyKeys(t, n)
	// If the node had lost the session or its last request, the response would differ.
	if r := send(t, n.API, sessionWrite, "once", wire.HeaderIdempotencyKey, c.Request); r.body != c.Response {
		err = errors.Join(err, fmt.Errorf("the repeated request %s returns %s, want %s", c.Request, r.body, c.Response))
	}
	for _, item := range c.Items {
		if item.Session == 0 {
			continue
		}
		if r := send(t, n.API, fmt.Sprint("GET /api/sessions/", item.Session), ""); !strings.Contains(r.body, `"ttl":"720h`) {
			err = errors.Join(err, fmt.Errorf("the session of %q has lost its lifetime: %s", item.Key, r.body))
		}
	}
	return err
}

// verifyKeys compares values, revisions and sessions. A revision of 0 matches every revision.
func (c contents) verifyKeys(t *testing.T, n *testcluster.Node) error {
	t.Helper()
	cl := clientOf(t, n)
	var errs []error
	for _, want := range c.Items {
		got, err := cl.Get(t.Context(), want.Key)
		if err != nil || !bytes.Equal(got.Value, want.Value) || got.Session != want.Session || want.Revision != 0 && got.Revision != want.Revision {
			errs = append(errs, fmt.Errorf("key %q is %.30q with revision %d and session %d (error: %v), want %.30q, %d and %d",
				want.Key, got.Value, got.Revision, got.Session, err, want.Value, want.Revision, want.Session))
		}
	}
	for _, key := range c.Deleted {
		if _, err := cl.Get(t.Context(), []byte(key)); !errors.Is(err, client.ErrNotFound) {
			errs = append(errs, fmt.Errorf("key %q was deleted, but a read returns the error %v", key, err))
		}
	}
	return errors.Join(errs...)
}
