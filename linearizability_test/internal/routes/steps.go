package routes

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"balsa/kv/history"
)

// Step is a part of an [Update]. The history records an update as a transaction with these steps, because package
// history can check those even if their outcome is unknown. A missing key counts as an empty value, or as 0.
type Step struct {
	function string // as in [history.Input.Steps]
	argument string
}

var (
	// Read returns the old value if it precedes the change, and the new value if it follows.
	Read = Step{function: "read"}
	// Write replaces the value with {value}.
	Write = Step{"write", "{value}"}
	// Append adds {value} to the end of the value.
	Append = Step{"append", "{value}"}
	// Delete removes the key.
	Delete = Step{"write", ""}
)

// Add adds n to a value that is a decimal number.
func Add(n int) Step { return Step{"add", strconv.Itoa(n)} }

// endOfValue ends each {value}, so that the result of several appends can be split again.
const endOfValue = "_"

// recorded returns the step as the history has it.
func (s Step) recorded(c call) []any {
	if s == Read {
		return []any{s.function, string(c.Key)}
	}
	return []any{s.function, string(c.Key), strings.ReplaceAll(s.argument, "{value}", string(c.Value))}
}

// model returns the model and the initial value for keys that this step changes.
func (s Step) model() (history.Model, *history.Text) {
	switch s.function {
	case "add":
		return history.Bank, new(history.Text("0"))
	case "append":
		return history.Transactions, nil
	}
	return history.Transactions, new(history.Text(""))
}

// parse converts the value of a key that this step changes into the result of a read in the model.
func (s Step) parse(value string) (any, error) {
	switch s.function {
	case "add":
		value = cmp.Or(value, "0")
		if _, err := strconv.Atoi(value); err != nil {
			return nil, fmt.Errorf("%w: %.100q is not a decimal number", ErrImpossible, value)
		}
	case "append":
		elements := []any{}
		for element := range strings.SplitAfterSeq(value, endOfValue) {
			if element != "" {
				elements = append(elements, element)
			}
		}
		return elements, nil
	}
	return value, nil
}

// asPut returns a value that a put can write instead of the old one, and the step that has the same effect in
// this step's model. parse must have accepted the old value.
func (s Step) asPut(old, unique string) (string, Step) {
	switch s.function {
	case "add":
		const amount = 1000 // large, so that updates with an unknown outcome cannot make up for its loss
		n, _ := strconv.Atoi(old)
		return strconv.Itoa(n + amount), Add(amount)
	case "append":
		return old + unique, Append
	}
	return unique, Write
}
