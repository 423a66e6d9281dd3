package cli

import (
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/cmd/internal/course/problem"
	"balsa/cmd/internal/course/program"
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

func TestNodeOfCourseNeedsNoUpgrade(t *testing.T) {
	for p, advised := range map[*wire.Problem]bool{wire.NewProblem(wire.EndpointNotFound, ""): true, problem.New(wire.EndpointNotFound, ""): false} {
		if err := (&connection{flags: new(pflag.FlagSet)}).withAdvice(&client.Error{Kind: client.ErrRejected, Problem: p}); strings.Contains(err.Error(), "upgrade") != advised {
			t.Errorf("%v; want advice: %t", err, advised)
		}
	}
}

// balsa exercise torture passes this variable on to balsa torture.
func TestVariableOfCourseGetsNoWarning(t *testing.T) {
	t.Setenv(program.Variable, "{}")
	t.Setenv("BALSA_MISSPELLED", "1")
	if unknown := strings.Join(unknownVariables(new(cobra.Command)), " "); strings.Contains(unknown, program.Variable) || !strings.Contains(unknown, "BALSA_MISSPELLED") {
		t.Errorf("the unknown variables are %s", unknown)
	}
}
