package bootstrap

import (
	"bytes"
	"errors"
	"reflect"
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

func TestPlanRoundTrips(t *testing.T) {
	p, err := DecodePlan(testPlan().Encode())
	if err != nil || !p.Equal(testPlan()) {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestInvalidPlansAreRejected(t *testing.T) {
	change := func(alter func(p *Plan)) []byte {
		p := testPlan()
		alter(&p)
		return p.Encode()
	}
	good := testPlan().Encode()
	for what, b := range map[string][]byte{
		"nothing":                 nil,
		"cut short":               good[:len(good)-1],
		"one byte too many":       append(bytes.Clone(good), 0),
		"another version":         append([]byte{planVersion + 1}, good[1:]...),
		"no servers":              change(func(p *Plan) { p.Servers = nil }),
		"a huge count":            {planVersion, 255},
		"id 0":                    change(func(p *Plan) { p.Servers[0].ID = 0 }),
		"an id twice":             change(func(p *Plan) { p.Servers[1].ID = 1 }),
		"ids out of order":        change(func(p *Plan) { p.Servers[0].ID = 3 }),
		"no instance":             change(func(p *Plan) { p.Servers[0].InstanceID = gossip.UUID{} }),
		"no address":              change(func(p *Plan) { p.Servers[0].RPCAddr = "" }),
		"an address that is long": change(func(p *Plan) { p.Servers[0].RPCAddr = strings.Repeat("x", gossip.MaxAddress+1) }),
	} {
		if p, err := DecodePlan(b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %+v, %v", what, p, err)
		}
	}
}

func testAnswers() []answer {
	plan := testPlan()
	return []answer{
		{id: 1, instance: gossip.UUID{1}, code: answerYes, cluster: plan.ClusterID()},
		{id: 2, instance: gossip.UUID{2}, code: answerNo, reason: "waiting for 3 servers to appear"},
		{id: 2, instance: gossip.UUID{2}, code: answerNo},
		{id: 3, instance: gossip.UUID{3}, code: answerBootstrapped, cluster: plan.ClusterID(), plan: &plan},
		{id: 4, instance: gossip.UUID{4}, code: answerBootstrapped, cluster: gossip.UUID{9}},
	}
}

func TestAnswersRoundTrip(t *testing.T) {
	for _, a := range testAnswers() {
		if got, err := decodeAnswer(a.encode()); err != nil || !reflect.DeepEqual(got, a) {
			t.Errorf("%+v came back as %+v, %v", a, got, err)
		}
	}
	long := answer{id: 1, instance: gossip.UUID{1}, code: answerNo, reason: strings.Repeat("é", maxReason)}
	if got, err := decodeAnswer(long.encode()); err != nil || len(got.reason) > maxReason {
		t.Errorf("a long reason came back with %d bytes, %v", len(got.reason), err)
	}
}

func TestInvalidAnswersAreRejected(t *testing.T) {
	answers := testAnswers()
	yes, no, bootstrapped := answers[0].encode(), answers[1].encode(), answers[3].encode()
	for what, b := range map[string][]byte{
		"nothing":                        nil,
		"an unknown code":                append([]byte{9}, yes[1:]...),
		"yes to half a plan":             yes[:len(yes)-1],
		"yes and more":                   append(bytes.Clone(yes), 0),
		"an endless reason":              append(bytes.Clone(no), make([]byte, maxReason)...),
		"bootstrapped with half a plan":  bootstrapped[:len(bootstrapped)-1],
		"bootstrapped without a cluster": bootstrapped[:25],
		"a plan of another cluster":      append(append(bytes.Clone(bootstrapped[:25]), make([]byte, 16)...), bootstrapped[41:]...),
	} {
		if a, err := decodeAnswer(b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%s: %+v, %v", what, a, err)
		}
	}
}

func FuzzPlan(f *testing.F) {
	f.Add(testPlan().Encode())
	// Found by the fuzzer:
	f.Add([]byte("\x01\x01"))
	f.Add([]byte("\x01\x1e"))
	f.Add([]byte("00"))
	f.Add([]byte("\x01\x03\x01\x00\x00\x00xx\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00x\x00\x00\x00\x00\x0e10.0.0.1:21000\x02\x00\x00\x00\x00\x00\xe2\xff\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x14node-2.example:21000\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\xc8xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx\x00xxxxxxxxxxxxxxxxxxxxxxxxxxxxxx\x00\x00xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"))
	f.Add([]byte("\x01\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := DecodePlan(b)
		if err == nil && !bytes.Equal(p.Encode(), b) {
			t.Fatalf("%x decodes to %+v, which encodes differently", b, p)
		}
	})
}

func FuzzAnswer(f *testing.F) {
	for _, a := range testAnswers() {
		f.Add(a.encode())
	}
	// Found by the fuzzer:
	f.Add([]byte("\x03\x03\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00|\xdb\xd2\xe9\xe6+\x85\f\xa1\xf2\x05\xfd\xe8\x15\xb1\xaf\x01\x03\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00%\x00\x00\x00\x00\x00\x0e10.0.0.1:21000\x02\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x14node-2.example:21 00\x00\x00\x00\x00\x00\x00\x00\x10\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xc8xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"))
	f.Add([]byte("\x02\x02\x9a\x9a"))
	f.Add([]byte("\x03\x03\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00|\xdb\xd2\xe9\xe6+\x85\f\xa1\xf2\x05\xfd\xe8\x15\xb1\xaf\x01\x03\x01\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00%\x00\x00\x00\x00\x00\x0e10.0.0.1:21000\x02\x00\x00\x14node-2\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x14node-2.example:21000\x00\x00\x00\x00\x00\x00\x00\x10\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xc8xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"))
	f.Add([]byte("\x03\x04\v\x00\x00\x00\x00\xff\xff\xff"))
	f.Add([]byte(""))
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := decodeAnswer(b)
		if err != nil {
			return
		}
		if a.code == answerNo {
			if strings.ContainsFunc(a.reason, func(c rune) bool { return c < ' ' }) {
				t.Fatalf("the reason %q has control characters", a.reason)
			}
			return
		}
		if !bytes.Equal(a.encode(), b) {
			t.Fatalf("%x decodes to %+v, which encodes differently", b, a)
		}
	})
}
