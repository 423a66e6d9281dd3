package cli

import (
	"strings"
	"syscall"
	"testing"

	"balsa/api/client"
)

// A user whose cluster is down needs no other one.
func TestDemoIsSuggestedOnlyWithoutEndpoints(t *testing.T) {
	down := &client.Error{Kind: client.ErrUnavailable, Address: "http://127.0.0.1:3001", Cause: syscall.ECONNREFUSED}
	for _, test := range []struct {
		endpoints []string
		want      string
	}{
		{defaultEndpoints, "Start a cluster with balsa demo, or set --endpoints"},
		{[]string{"10.0.0.1:8080"}, "tried 10.0.0.1:8080. Start these nodes, or set --endpoints"},
	} {
		c := connection{endpoints: test.endpoints}
		if err := c.withAdvice(down); !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v: %v; want %q", test.endpoints, err, test.want)
		}
	}
}
