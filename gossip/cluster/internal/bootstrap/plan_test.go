package bootstrap

import (
	"strings"
	"testing"

	"balsa/gossip"
)

func testPlan() Plan {
	return Plan{Servers: []Server{
		{ID: 1, InstanceID: gossip.UUID{1}, RPCAddr: "10.0.0.1:21000"},
		{ID: 2, InstanceID: gossip.UUID{2}, RPCAddr: "node-2.example:21000"},
		{ID: 1 << 60, InstanceID: gossip.UUID{3}, RPCAddr: strings.Repeat("x", gossip.MaxAddress)},
	}}
}

func TestClusterIDCoversWholePlan(t *testing.T) {
	id := testPlan().ClusterID()
	// A constant, because all versions of balsa must compute the same ID.
	if got, want := id.String(), "7cdbd2e9-e62b-850c-a1f2-05fde815b1af"; got != want {
		t.Errorf("the id of the test plan is %s, want %s", got, want)
	}
	if text := id.String(); text[14] != '8' || !strings.ContainsRune("89ab", rune(text[19])) {
		t.Errorf("%s is no UUID of version 8", text)
	}
	for what, alter := range map[string]func(p *Plan){
		"an id":       func(p *Plan) { p.Servers[0].ID = 0 },
		"an instance": func(p *Plan) { p.Servers[1].InstanceID[15] = 1 },
		"an address":  func(p *Plan) { p.Servers[1].RPCAddr = "node-3.example:21000" },
		"the number":  func(p *Plan) { p.Servers = p.Servers[:2] },
	} {
		p := testPlan()
		alter(&p)
		if p.ClusterID() == id {
			t.Errorf("the cluster id does not depend on %s", what)
		}
	}
}

func TestInvalidPlansAreRejected(t *testing.T) {
	if err := testPlan().Validate(); err != nil {
		t.Error(err)
	}
	for what, alter := range map[string]func(p *Plan){
		"no node":        func(p *Plan) { p.Servers = nil },
		"ID 0":           func(p *Plan) { p.Servers[0].ID = 0 },
		"an ID twice":    func(p *Plan) { p.Servers[1].ID = 1 },
		"another order":  func(p *Plan) { p.Servers[0].ID = 3 },
		"no directory":   func(p *Plan) { p.Servers[1].InstanceID = gossip.UUID{} },
		"no address":     func(p *Plan) { p.Servers[1].RPCAddr = "" },
		"a long address": func(p *Plan) { p.Servers[2].RPCAddr += "x" },
		"too many nodes": func(p *Plan) {
			for len(p.Servers) <= maxServers {
				p.Servers = append(p.Servers, Server{p.Servers[len(p.Servers)-1].ID + 1, gossip.UUID{1}, "a:1"})
			}
		},
	} {
		p := testPlan()
		if alter(&p); p.Validate() == nil {
			t.Errorf("a plan with %s is valid", what)
		}
	}
}
