package client

import (
	"net/http"
	"testing"

	"balsa/api/wire"
)

// Two requests are in flight when the first response shows that this node does not lead. The
// second response must not make the client give up a node that it has not tried.
func TestConcurrentResponsesDoNotHideLeader(t *testing.T) {
	c, err := New(Config{Addresses: []string{"n1:1", "n2:1", "n3:1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, response := range []struct {
		at int64
		id string
	}{{0, "1"}, {0, "1"}, {1, "2"}} {
		c.learnLeader(response.at, request{}, http.Header{wire.HeaderNode: {response.id}, wire.HeaderLeader: {"3"}})
	}
	if at := c.leader.Load(); at != 2 {
		t.Errorf("writes go to the node at position %d, want 2, which leads", at)
	}
}
