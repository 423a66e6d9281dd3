package mutants

import (
	"embed"
	"fmt"
	"strings"

	"balsa/raft/sim"
)

// page returns docs/design/mutants.md.
func page() string {
	var b strings.Builder
	b.WriteString(`# Mutants

A mutant is a deliberate bug: the real code with one rule broken, in all places that enforce it. This page is generated
from [raft/mutants](../../raft/mutants/doc.go), which also has the checks that detect each mutant.

Do not read on if you want to find such bugs yourself: ` + "`balsa exercise`" + ` gives you copies of the
code with one bug each, and checks your solutions.

"See it" opens the bug in the lab, at the step that shows its consequence. If the link leads
to 127.0.0.1, start ` + "`balsa lab`" + ` first. For other mutants, run
` + "`go run ./cmd/balsa-mutants/run NAME ./cmd/balsa sim --hunt 1m`. If it prints a link, add `/NAME`" + ` to it.

| Rule | Mutant | What goes wrong |
|---|---|---|
`)
	for _, m := range All() {
		fmt.Fprintf(&b, "| `%s` | `%s` | %s |\n", m.Rule, m.Name, m.Why+m.citation()+m.labLink())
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
