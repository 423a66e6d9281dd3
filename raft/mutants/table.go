package mutants

import (
	"embed"
	"fmt"
	"path"
	"strings"

	"balsa/raft/sim"
)

// page returns docs/design/mutants.md.
func page() string {
	var b strings.Builder
	all := All()
	kinds := map[Kind]int{}
	for _, m := range all {
		for _, kind := range []Kind{Scenario, Simulator, ModelChecker, Test, Script} {
			if m.KilledByKind(kind) {
				kinds[kind]++
			}
		}
	}
	fmt.Fprintf(&b, `# Mutants

A mutant is a deliberate bug: the real code with one rule broken, in all places that enforce it. A check *kills* a mutant
if it fails with the bug. Each of the %d mutants must be killed by all the checks listed here: %d by a scenario, %d by random runs of the
simulator, %d by the model checker, %d by a Go test, and %d by a script whose trace
changes. The real code passes the same checks. Package
[raft/mutants](../../raft/mutants/doc.go) contains the mutants and explains how to run them.
This page is generated: `+"`go test ./raft/mutants -rewrite`"+`.

Do not read on if you want to find such bugs yourself: `+"`balsa exercise`"+` gives you copies of the
code with one bug each, and checks your solutions.

- **See it** opens the bug in the lab, at the step that shows its consequence. If the link leads
  to 127.0.0.1, start `+"`balsa lab`"+` first. For other mutants, run
  `+"`go run ./cmd/balsa-mutants/run NAME ./cmd/balsa sim --hunt 1m`"+`. If it prints a link, add `+"`/NAME`"+` to it.
- **Scenario**: a short run in [`+"`raft/mutants/runs`"+`](../../raft/mutants/runs), which `+"`balsa sim --scenario`"+`
  can replay, violates a property.
- **Simulator**: one of the given number of seeds, counted from 1, must show the violation.
  Faults have the names of `+"`balsa sim --faults`"+`; "any" means that each seed selects its own.
  "Consequences only" means that the simulator ignores violations that no client can
  observe, such as a vote that is sent before it is durable, and must find the harm that
  they cause.
- **Model checker**: it explores every execution within the bounds of a scope. The
  simulator then replays the one that violates a property, and must find a violation,
  too. Executions with snapshots cannot be replayed.

| Mutant | Rule | Bug | Killed by | Expected result |
|---|---|---|---|---|
`, len(all), kinds[Scenario], kinds[Simulator], kinds[ModelChecker], kinds[Test], kinds[Script])
	for _, m := range all {
		rule := m.Rule
		if rule != "" {
			rule = "`" + rule + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s | %s |\n", m.Name, rule, m.Why+m.citation()+m.labLink(), cell(m.KilledBy, Check.description), cell(m.KilledBy, Check.expectation))
	}
	b.WriteString(simulatorChecksPage())
	b.WriteString("\n## Known mistakes without a mutant\n\n| Mistake | Reason |\n|---|---|\n")
	for _, e := range notExpressed {
		fmt.Fprintf(&b, "| %s | %s |\n", e.entry, e.why)
	}
	b.WriteString("\n## Changes that are not bugs\n\nThese changes may alter a trace, but they violate no property.\n\n| Change | Reason |\n|---|---|\n")
	for _, e := range equivalent {
		fmt.Fprintf(&b, "| %s | %s |\n", e.entry, e.why)
	}
	return b.String()
}

// citation returns a sentence that names where the bug was described before, or "".
func (m Mutant) citation() string {
	if m.Source == "" {
		return ""
	}
	return " Source: " + m.Source + "."
}

// The patterns leave out NAME:Zone.Identifier, which Windows creates beside each downloaded file that
// it copies into WSL. Go cannot embed a file with such a name.
//
//go:embed runs/[a-z]*[^r] runs/[a-z]*[^i]er
var runs embed.FS

// labLink returns a link that shows the bug in the lab, or "".
func (m Mutant) labLink() string {
	run, step, found := strings.Cut(m.lab, "/")
	if !found {
		return ""
	}
	if text, err := runs.ReadFile("runs/" + run); err == nil {
		scenario, err := sim.ParseScenario(text)
		if err != nil {
			panic("mutants: runs/" + run + ": " + err.Error())
		}
		run = scenario.ForLink()
	}
	return " [See it](" + sim.LabLink(run, step, m.Name) + ")."
}

// cell returns a table cell with one line for each check.
func cell(checks []Check, describe func(Check) string) string {
	var lines []string
	for _, c := range checks {
		lines = append(lines, describe(c))
	}
	return strings.Join(lines, "<br>")
}

// description describes the check in words.
func (c Check) description() string {
	switch c.Kind() {
	case Simulator:
		s := fmt.Sprintf("simulator, within %d seeds, faults: %s", c.Seeds, strings.ReplaceAll(c.Faults, ",", ", "))
		if c.Consequences {
			s += ", consequences only"
		}
		return s
	case Scenario:
		return "scenario `" + path.Base(c.Scenario) + "`"
	case ModelChecker:
		return "model checker, scope `" + strings.Trim(strings.TrimPrefix(c.Run, scopes), "^$") + "`"
	case Script:
		return "script " + strings.Trim(strings.TrimPrefix(c.Run, scripts), "^$")
	}
	return c.Package + ", " + strings.Trim(c.Run, "^$")
}

// expectation describes the expected failure in words.
func (c Check) expectation() string {
	switch {
	case c.properties != "":
		return strings.ReplaceAll(strings.ReplaceAll(c.properties, safety, "a property of Figure 3"), "|", " or ")
	case c.Kind() == Script:
		return "the trace changes"
	case c.Expect == "FAIL":
		return "the test fails"
	}
	return "\"... " + strings.ReplaceAll(c.Expect, "|", " or ") + " ...\""
}
