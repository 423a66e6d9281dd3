// Command matrix prints which faults expose which bugs. It simulates each mutant of the core with
// different combinations of faults. The whole table takes about half an hour on two cores.
//
//	go run ./cmd/balsa-mutants/matrix
//	go run ./cmd/balsa-mutants/matrix -only figure-8 -seeds 1000
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"

	"balsa/raft/mutants"
)

// combinations are the columns: kinds of faults, as for "balsa sim --faults".
var combinations = []string{"none", "drop", "drop,reorder", "drop,duplicate", "drop,crash", "drop,partition", "drop,reorder,duplicate,crash,partition", "any"}

const introduction = `# Which faults expose which bugs

Each row is a mutant: the real code with one rule broken (see docs/design/mutants.md). Each
column is a combination of faults that the simulator injects, named as for
` + "`" + `balsa sim --faults` + "`" + `. With "any", each seed selects its own faults, including slow disks,
snapshots, membership changes, leadership transfers and clocks that drift. Every run ends
with a recovery check: the cluster must work again although some servers may still be
down or partly disconnected.

A cell shows how many runs it took to violate a property, and that property. A
dash means that %d runs passed, "no end" that a run did not finish. The first row is the
real code. Mutants that only a test detects are omitted.

The counts are only a guide, because any change to the core or the simulator changes the runs.
To see a violation, search for it (for "any", name no faults). The output explains how to trace it:

    go run ./cmd/balsa-mutants/run one-vote-too-few ./cmd/balsa sim --hunt 1m --faults drop,crash --seed 1

`

func main() {
	var (
		seeds        = flag.Int("seeds", 40, "simulate the seeds 1 to `N` for each cell")
		only         = flag.String("only", "", "include only mutants whose name matches this regular `expression`")
		consequences = flag.Bool("consequences", false, "ignore violations that no client can observe, to find their consequences")
		out          = flag.String("o", "", "write the table to this `file` instead of printing it")
	)
	flag.Parse()
	if err := run(*seeds, *only, *consequences, *out); err != nil {
		fmt.Fprintf(os.Stderr, "matrix: %v\n", err)
		os.Exit(1)
	}
}

func run(seeds int, only string, consequences bool, out string) error {
	pattern, err := regexp.Compile(only)
	if err != nil {
		return err
	}
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(root, "go.mod")); err != nil {
		return fmt.Errorf("run this command in the root directory of the module: %w", err)
	}
	dir, err := os.MkdirTemp("", "matrix")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	m := &matrix{
		runner: &mutants.Runner{Root: root, Dir: dir},
		seeds:  seeds, consequences: consequences,
	}
	rows := []*row{{name: "(the real code)"}}
	for _, mutant := range mutants.All() {
		if pattern.MatchString(mutant.Name) && filepath.Dir(mutant.File) == "raft" && (mutant.KilledByKind(mutants.Simulator) || mutant.KilledByKind(mutants.ModelChecker)) {
			rows = append(rows, &row{name: mutant.Name, rule: mutant.Rule, mutant: &mutant})
		}
	}
	if err := m.fill(rows); err != nil {
		return err
	}
	if out == "" {
		_, err = fmt.Print(table(rows, seeds))
		return err
	}
	return os.WriteFile(out, []byte(table(rows, seeds)), 0o644)
}

// row is a row of the table.
type row struct {
	name, rule string
	mutant     *mutants.Mutant // nil for the real code
	cells      []string
}

type matrix struct {
	runner       *mutants.Runner
	seeds        int
	consequences bool
}

// fill fills the rows, one per processor at a time.
func (m *matrix) fill(rows []*row) error {
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		first error
		work  = make(chan *row)
	)
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for r := range work {
				err := m.fillRow(r)
				mu.Lock()
				if err != nil && first == nil {
					first = err
				}
				fmt.Fprintf(os.Stderr, "%s: %s\n", r.name, strings.Join(r.cells, " | "))
				mu.Unlock()
			}
		})
	}
	for _, r := range rows {
		work <- r
	}
	close(work)
	wg.Wait()
	return first
}

var violation = regexp.MustCompile(`^seed (\d+) violates (.+?) at tick`)

func (m *matrix) fillRow(r *row) error {
	p, err := m.runner.Build(r.mutant, mutants.HuntPackage)
	if err != nil {
		return err
	}
	defer p.Remove()
	for _, w := range combinations {
		o, err := p.Run(mutants.Check{
			Package: mutants.HuntPackage, Seeds: m.seeds, Faults: w, Consequences: m.consequences, Expect: ".",
		})
		switch found := violation.FindStringSubmatch(o.Output); {
		case errors.Is(err, mutants.ErrTimeout):
			r.cells = append(r.cells, "no end")
		case err != nil:
			return err
		case o.Passed:
			r.cells = append(r.cells, "-")
		case found == nil:
			return fmt.Errorf("%s: %s", r.name, o.Output)
		default:
			r.cells = append(r.cells, found[1]+" "+found[2])
		}
	}
	return nil
}

// table returns the table and its introduction, in Markdown.
func table(rows []*row, seeds int) string {
	var b strings.Builder
	fmt.Fprintf(&b, introduction, seeds)
	b.WriteString("| Mutant | Rule |")
	for _, w := range combinations {
		b.WriteString(" " + strings.ReplaceAll(w, ",", ", ") + " |")
	}
	b.WriteString("\n|---|---|" + strings.Repeat("---|", len(combinations)) + "\n")
	for _, r := range rows {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", r.name, r.rule, strings.Join(r.cells, " | "))
	}
	return b.String()
}
