package wire_test

import (
	"strings"
	"testing"

	"balsa/api/wire"
)

func TestProblemTypesOfFirstReleaseAreKnown(t *testing.T) {
	seen := map[string]bool{}
	for status, names := range map[int]string{
		400: "malformed-request", 403: "cross-origin", 404: "key-not-found no-such-member no-such-page",
		405: "method-not-allowed", 406: "not-text", 408: "request-timeout",
		409: "change-pending configuration-changed not-caught-up no-live-majority transfer-failed request-passed",
		410: "no-such-session", 412: "precondition-failed", 413: "too-large", 415: "unsupported-media-type",
		421: "wrong-host", 422: "invalid-request impossible-change other-request", 429: "busy", 500: "internal",
		501: "not-understood", 503: "no-leader no-quorum not-a-member revision-not-reached not-ready stopping",
		504: "outcome-unknown",
	} {
		for name := range strings.FieldsSeq(names) {
			got, ok := wire.LookupProblem("https://balsa.dev/problems/" + name)
			if !ok || got.Status != status || seen[got.URI] {
				t.Errorf("%s is %q with status %d, want a type of its own with status %d", name, got.URI, got.Status, status)
			}
			seen[got.URI] = true
		}
	}
}
