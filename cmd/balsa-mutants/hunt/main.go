// Command hunt simulates one seed after another until a seed violates a property. The
// mutation tests build it with a mutant in the core. To trace the seed that it reports,
// pass it to "balsa sim" with the same faults.
//
//	go run ./cmd/balsa-mutants/hunt -seeds 500
//	go run ./cmd/balsa-mutants/hunt -seeds 500 -faults drop,crash
//	go run ./cmd/balsa-mutants/hunt -scenario raft/mutants/runs/figure-8
//
// It needs much less time to build than balsa, which has the same functions.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"balsa/raft/sim"
)

// internalProperties are the properties whose violation no client or operator can observe
// directly. They prevent visible harm: two leaders in one term, servers that disagree, a
// read that misses a write.
var internalProperties = []string{
	"Term Durability", "Vote Durability", "One Vote", "Election Quorum", "Campaign", "Durability", "Apply", "Match Index", "Confirmation", "Core",
	"Disjoint Quorums", "One Change", "Configuration", "Transfer", "Retirement", "Core Liveness", "Match Monotonic",
}

// swarm lets each seed select the kinds of faults, like "balsa sim" without --faults.
const swarm = "any"

func main() {
	var (
		options      sim.Options
		seeds        = flag.Uint64("seeds", 100, "simulate the seeds 1 to `N`")
		faults       = flag.String("faults", swarm, "`kinds` of faults, as for \"balsa sim --faults\"; "+swarm+" lets each seed select them")
		consequences = flag.Bool("consequences", false, "ignore violations that no client can observe, to find their consequences")
		scenario     = flag.String("scenario", "", "replay the scenario in this `file` instead")
		shows        = flag.Bool("show", false, "print a run for the lab that shows the violation in the scenario, or in the last of the seeds")
		recovery     = flag.Bool("recovery", true, "with -show: if the cluster does not recover, continue the run to show that")
	)
	flag.Parse()
	var err error
	if *faults != swarm {
		options.Kinds, err = sim.ParseKinds(*faults)
	}
	if *consequences {
		options.Overlook = internalProperties
	}
	switch {
	case err != nil:
	case *shows:
		options.Seed = *seeds
		if err = show(options, *scenario, *recovery); err == nil {
			return
		}
	case *scenario != "":
		err = replay(*scenario)
	default:
		err = hunt(options, *seeds)
	}
	if v, ok := errors.AsType[*sim.Violation](err); ok {
		detail, _, _ := strings.Cut(v.Detail, "\n")
		fmt.Printf("violates %s at tick %s: %s\n", v.Rule, v.At, detail)
		if v.Broken != nil {
			fmt.Println(v.Broken.Verdict("This run"))
		}
		os.Exit(1)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "hunt: %v\n", err)
		os.Exit(2)
	}
	fmt.Println("no violation")
}

// hunt simulates one seed after another, until one violates a property.
func hunt(options sim.Options, seeds uint64) error {
	for options.Seed = 1; options.Seed <= seeds; options.Seed++ {
		if _, err := sim.Run(options); err != nil {
			fmt.Printf("seed %d ", options.Seed)
			return err
		}
	}
	return nil
}

func replay(file string) error {
	scenario, err := read(file)
	if err != nil {
		return err
	}
	_, err = sim.Replay(scenario, nil)
	return err
}

func read(file string) (sim.Scenario, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return sim.Scenario{}, err
	}
	scenario, err := sim.ParseScenario(text)
	if err != nil {
		return scenario, fmt.Errorf("%s: %w", file, err)
	}
	return scenario, nil
}
