package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"balsa/api/client"
	"balsa/api/internal/apitest"
)

func TestTxn(t *testing.T) {
	store := apitest.NewStore(t)
	store.RaiseVersion(t) // two entries; the third opens the client's session
	c := newClient(t, startNode(t, store, &apitest.Cluster{}).URL)
	text, binary := []byte("text"), []byte("\xff")
	got, err := c.Txn(t.Context(), client.Txn{
		If:   []client.Condition{{Key: text}, {Key: binary, Revision: 0}},
		Then: []client.Op{client.PutOp(text, nil), client.PutOp(binary, binary)},
	})
	if want := (client.TxnResult{Succeeded: true, Revision: 4}); got != want || err != nil {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	for _, key := range [][]byte{text, binary} {
		if item, err := c.Get(t.Context(), key); err != nil || item.Revision != 4 {
			t.Errorf("key %q is %+v, error %v; want revision 4", key, item, err)
		}
	}
	_, err = c.Txn(t.Context(), client.Txn{If: []client.Condition{{Key: text, Revision: 4}, {Key: binary, Revision: 1}}})
	if e, ok := errors.AsType[*client.Error](err); !ok || e.Kind != client.ErrConflict || string(e.Problem.KeyBase64) != "\xff" || *e.Problem.Revision != 4 {
		t.Errorf("error %v, want a conflict with revision 4 of the second key", err)
	}
	got, err = c.Txn(t.Context(), client.Txn{If: []client.Condition{{Key: text, Revision: 1}}, Else: []client.Op{client.DeleteOp(text)}})
	if want := (client.TxnResult{Revision: 6}); got != want || err != nil {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
	if _, err := c.Get(t.Context(), text); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the deleted key: %v", err)
	}
}

func TestLargestTxnFitsWhateverItsValuesContain(t *testing.T) {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	c := newClient(t, startNode(t, store, &apitest.Cluster{}).URL)
	for _, character := range []string{"<", "\x00"} {
		value := bytes.Repeat([]byte(character), 64<<10-100) // longer ones are always Base64
		txn := client.Txn{If: []client.Condition{{Key: []byte("missing")}}}
		for i := range 64 {
			txn.Then = append(txn.Then, client.PutOp(fmt.Append(nil, i), value))
		}
		txn.Then = append(txn.Then, client.PutOp([]byte("empty"), nil), client.DeleteOp([]byte("missing")))
		if _, err := c.Txn(t.Context(), txn); err != nil {
			t.Fatalf("%q: %v", character, err)
		}
		if item, err := c.Get(t.Context(), []byte("3")); err != nil || !bytes.Equal(item.Value, value) {
			t.Errorf("%q: another value of %d bytes was stored; error %v", character, len(item.Value), err)
		}
	}
}

func TestRetriedTxnTakesEffectOnce(t *testing.T) {
	healthy := startHealthy(t)
	healthy.store.RaiseVersion(t)
	broken := startBefore(t, firstWrite(healthy, applyRequests(healthy), cut))
	key := []byte("k") // has revision 1
	got, err := newClient(t, broken.URL, healthy.URL).Txn(t.Context(), client.Txn{
		If: []client.Condition{{Key: key, Revision: 1}}, Then: []client.Op{client.PutOp(key, []byte("new"))},
	})
	// A second copy would fail, because the first one has changed the key.
	if want := (client.TxnResult{Succeeded: true, Revision: 5}); got != want || err != nil {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
}
