package probe

import (
	"encoding/json"
	"slices"
)

// Source describes the instrumented code. Package instrument generates it together with
// the probes, so it always fits to them.
type Source struct {
	// Functions are indexed by the numbers that the code passes to [Enter].
	Functions []Function `json:"functions"`
	// Mutants are the mutants that [Enable] accepts.
	Mutants []Mutant `json:"mutants"`
}

// Function is a function of package raft, or the version of it that a mutant contains.
type Function struct {
	File   string `json:"file"`
	Name   string `json:"name"`
	Mutant string `json:"mutant,omitempty"`
	// Copy is set if the file is a reader's copy, which has no tags of rules.
	Copy  bool   `json:"copy,omitempty"`
	Lines []Line `json:"lines"`
	// Points are indexed by the numbers that the code passes to [Call.Ran] and [Value].
	Points []Point `json:"points"`
}

// Line is a line of a function.
type Line struct {
	// Number is the number in the committed file. It is 0 if a mutant adds the line.
	Number int    `json:"number,omitempty"`
	Text   string `json:"text"`
	// Change is "+" if a mutant adds the line, and "-" if it removes it.
	Change string `json:"change,omitempty"`
	// Rule is the rule of docs/design/rules.md that the line implements.
	Rule string `json:"rule,omitempty"`
}

// Point is a place in a function that records something: a statement or an expression.
type Point struct {
	// Lines are the lines of the statement, as indexes into Function.Lines. They are empty
	// for an expression that is a part of a statement.
	Lines []int `json:"lines,omitempty"`
	// Text is the code with $3 in place of the expression of point 3. If it is empty, the
	// value of the expression is the text.
	Text string `json:"text,omitempty"`
}

// Mutant is a deliberate bug: see package mutants.
type Mutant struct {
	Name string `json:"name"`
	Rule string `json:"rule"`
	Why  string `json:"why"`
}

// Generated is the JSON form of the [Source]. The generated code sets it.
var Generated string

// decoded is the form of Generated when that was decodedFrom. A program in another language adds
// functions while it runs.
var (
	decoded     *Source
	decodedFrom string
)

// source returns the description of the instrumented code. It is empty in any other build.
func source() *Source {
	if decoded == nil || decodedFrom != Generated {
		decoded, decodedFrom = &Source{}, Generated
		if Generated != "" {
			if err := json.Unmarshal([]byte(Generated), decoded); err != nil {
				panic("probe: " + err.Error())
			}
		}
	}
	return decoded
}

func (s *Source) contains(mutant string) bool {
	return slices.ContainsFunc(s.Mutants, func(m Mutant) bool { return m.Name == mutant })
}

// Mutants returns the mutants that this build contains.
func Mutants() []Mutant { return source().Mutants }
