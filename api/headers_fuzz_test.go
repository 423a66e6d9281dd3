package api

import (
	"encoding/json"
	"strings"
	"testing"
	"uuid"

	"balsa/api/wire"
	"balsa/kv"
)

// FuzzPrecondition checks that an accepted condition is either exactly one revision or
// that the key must not exist.
func FuzzPrecondition(f *testing.F) {
	for _, seed := range [][2]string{{`"12"`, ""}, {"", "*"}, {` "1" `, ""}, {`W/"1"`, ""}, {`"0"`, ""}, {`"01"`, ""}, {`"1", "2"`, ""}, {"*", "*"}, {"", `"1"`}} {
		f.Add(seed[0], seed[1], uint64(1))
	}
	// Found by the fuzzer:
	f.Add(string("0 "), string(""), uint64(1))
	f.Add(string(""), string("0"), uint64(1))
	f.Add(string("0"), string("0Ҁ"), uint64(0))
	f.Fuzz(func(t *testing.T, ifMatch, ifNoneMatch string, revision uint64) {
		p, err := writePrecondition(ifMatch, ifNoneMatch)
		switch {
		case err != nil:
		case (p != precondition{}) != (ifMatch != "" || ifNoneMatch != ""):
			t.Errorf("%q and %q are parsed as condition %+v", ifMatch, ifNoneMatch, p)
		case p.holds(revision) && ifMatch != "" && p.ifMatch != "*" && !strings.Contains(ifMatch, unquote(etag(revision))):
			t.Errorf("%q allows revision %d", ifMatch, revision)
		case p.holds(revision) && revision != 0 && (strings.Contains(ifNoneMatch, "*") || strings.Contains(ifNoneMatch, etag(revision))):
			t.Errorf("%q does not exclude revision %d", ifNoneMatch, revision)
		}
		if got, ok := parseETag(etag(revision)); !ok || got != revision {
			t.Errorf("the tag of revision %d is parsed as that of %d, %v", revision, got, ok)
		}
		if !matchesAny(ifNoneMatch+","+etag(revision), revision, strong) {
			t.Errorf("the tag of revision %d is not found after %q", revision, ifNoneMatch)
		}
	})
}

// FuzzIdempotencyKey checks that only the canonical form of a request ID is accepted.
func FuzzIdempotencyKey(f *testing.F) {
	for _, seed := range []string{`"12-3"`, ` "1-1" `, `"1-"`, `"0-1"`, `"01-1"`, "1-1", `""`, `"`, "-", "9f0b4c9e-54d4"} {
		f.Add(seed, uint64(12), uint64(3))
	}
	f.Fuzz(func(t *testing.T, text string, session, serial uint64) {
		if request, ok := parseRequestID(text); ok && (request.Session == 0 || request.Serial == 0 || unquote(strings.TrimSpace(text)) != request.String()) {
			t.Errorf("%q is parsed as request %s", text, request)
		}
		want := kv.RequestID{Session: session, Serial: serial}
		if got, ok := parseRequestID(`"` + want.String() + `"`); ok != (session > 0 && serial > 0) || ok && got != want {
			t.Errorf("the key of request %s is parsed as that of %s, %v", want, got, ok)
		}
	})
}

// FuzzMembership checks that a request to change the membership is either decoded
// without loss or rejected.
func FuzzMembership(f *testing.F) {
	for _, body := range []string{
		`{"id":4,"voter":true}`, `{"id":4,"rpc_addr":"[::1]:21004","instance_id":"9f0b4c9e-54d4-4f5a-8a55-0a7f6d3f0c04"}`,
		`{"id":0}`, `{"id":4,"rpc_addr":"x"}`, `{"id":4,"instance_id":"9f0b"}`, `{"to":2}`, `{}`, ``, `{"id":4} x`, `{"ID":4,"id":5}`,
	} {
		f.Add([]byte(body), "application/json")
	}
	f.Add([]byte(`{"id":4}`), "text/plain")
	// Found by the fuzzer:
	f.Add([]byte("0"), string("ޢPP"))
	f.Add([]byte("0\xa3"), string("application/json"))
	f.Add([]byte("{\x01"), string("application/json"))
	f.Add([]byte("{\"id\":4,"), string("application/json"))
	f.Fuzz(func(t *testing.T, body []byte, contentType string) {
		in := &changeInput{ContentType: contentType, RawBody: body}
		if request, err := decodeMember(in); err == nil {
			_, notUUID := uuid.Parse(request.InstanceID)
			if request.ID == 0 || request.InstanceID != "" && notUUID != nil ||
				request.RPCAddr != "" && !isAddress(request.RPCAddr) {
				t.Errorf("%q is accepted as %+v", body, request)
			}
			again := decodedAgain(t, request)
			if again.ID != request.ID || again.RPCAddr != request.RPCAddr || again.InstanceID != request.InstanceID {
				t.Errorf("%+v comes back as %+v", request, again)
			}
		}
		_, _ = decodeTransfer(in) // must not panic
	})
}

func decodedAgain(t *testing.T, request wire.MemberRequest) wire.MemberRequest {
	t.Helper()
	body, err := json.Marshal(request)
	if err != nil {
		t.Fatal(err)
	}
	again, err := decodeMember(&changeInput{RawBody: body})
	if err != nil {
		t.Errorf("%s is rejected: %v", body, err)
	}
	return again
}
