// Command record writes the lessons, challenges and scripts of package raft as recorded runs
// for the lab's page. It also writes index.json, which lists these runs and the rules of Raft.
//
//	record DIR
//
// cmd/balsa-lab builds it with the instrumented core. The working directory must be the root of
// the module.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"balsa/cmd/internal/lab"
	"balsa/raft/platform"
	"balsa/raft/sim/probe"
)

func main() {
	if err := record(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		os.Exit(1)
	}
}

// index is the list of runs and rules for the page.
type index struct {
	Groups     []group         `json:"groups"`
	Rules      map[string]rule `json:"rules"`
	Guarantees []lab.Guarantee `json:"guarantees"`
}

type group struct {
	Title string     `json:"title"`
	Runs  []runTitle `json:"runs"`
}

type runTitle struct {
	Name  string `json:"name"`
	Title string `json:"title"`
}

// lessons are in the order of the book's chapters. Their names cannot tell it, because links
// contain them.
var lessons = []string{
	"01-one-copy",
	"first-election", "split-vote",
	"log-repair", "04-figure-7", "05-late-message",
	"03-forgotten-vote",
	"06-longest-log", "07-figure-8", "07-figure-8-e", "deposed-leader-commits",
	"08-new-leader", "09-deposed-leader",
	"11-retry",
	"02-prevote",
	"snapshot",
	"12-joint",
	"10-follower-read",
}

// place returns the position of a lesson. All other files come after the listed ones.
func place(file string) int {
	if i := slices.Index(lessons, filepath.Base(file)); i >= 0 {
		return i
	}
	return len(lessons)
}

func record(dir string) error {
	all := index{Guarantees: lab.Guarantees()}
	for _, g := range []struct{ title, folder string }{{"Lessons", "lessons"}, {"Challenges", "challenges"}, {"Runs from the tests", "scripts"}} {
		files, err := filepath.Glob(filepath.Join("raft/testdata", g.folder, "*"))
		if err != nil {
			return err
		}
		files = slices.DeleteFunc(files, platform.IsStray)
		slices.SortStableFunc(files, func(a, b string) int { return place(a) - place(b) })
		listed := group{Title: g.title}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return err
			}
			run, err := lab.ReadScript(filepath.Base(file), text)
			if err != nil {
				return err
			}
			listed.Runs = append(listed.Runs, runTitle{run.Name, run.Title})
			if err := write(filepath.Join(dir, "runs", run.Name+".json"), run); err != nil {
				return err
			}
		}
		all.Groups = append(all.Groups, listed)
	}
	text, err := os.ReadFile("docs/design/rules.md")
	if err != nil {
		return err
	}
	if all.Rules, err = rules(string(text), probe.Mutants()); err != nil {
		return err
	}
	return write(filepath.Join(dir, "index.json"), all)
}

// rule is a rule of docs/design/rules.md, with the mutants that switch it off.
type rule struct {
	Text    string   `json:"text"`
	Source  string   `json:"source"`
	Mutants []mutant `json:"mutants"`
}

type mutant struct {
	Name string `json:"name"`
	Why  string `json:"why"`
}

var ruleRow = regexp.MustCompile("(?m)^\\| `([a-z]+\\.[a-z-]+)` \\| ([^|]+) \\| ([^|]+) \\|")

// rules reads the table of rules in docs/design/rules.md.
func rules(page string, mutants []probe.Mutant) (map[string]rule, error) {
	all := map[string]rule{}
	for _, row := range ruleRow.FindAllStringSubmatch(page, -1) {
		r := rule{Text: row[2], Source: row[3], Mutants: []mutant{}}
		for _, m := range mutants {
			if m.Rule == row[1] {
				r.Mutants = append(r.Mutants, mutant{m.Name, m.Why})
			}
		}
		all[row[1]] = r
	}
	if len(all) == 0 {
		return nil, errors.New("docs/design/rules.md contains no table of rules")
	}
	return all, nil
}

func write(file string, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, text, 0o644)
}
