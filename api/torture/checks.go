package torture

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"balsa/kv/history"
)

// number returns the number at the start of the value of a counter. It is 0 for an
// empty value.
func number(value history.Text) (int, bool) {
	if value == "" {
		return 0, true
	}
	digits, _, _ := strings.Cut(string(value), " ")
	n, err := strconv.Atoi(digits)
	return n, err == nil
}

// checkCounter compares the final sum with the number of increments:
//
//	acknowledged <= sum <= acknowledged + unknown
//
// A smaller sum means that an increment was lost. A larger one means that an increment
// took effect twice, or although the cluster had rejected it.
func checkCounter(operations []history.Operation, last history.Text) []string {
	acknowledged, unknown := 0, 0
	var steps []step
	for _, op := range operations {
		n, ok := number(cmp.Or(op.Output.Value, op.Input.Value))
		switch {
		case !ok:
			return []string{fmt.Sprintf("%q is not a number, and no client wrote it", op.Output.Value)}
		case op.Output.Outcome == history.Unknown && op.Input.Kind != history.Get:
			unknown++
		case op.Output.Outcome != history.OK:
		case op.Input.Kind == history.Get:
			steps = append(steps, step{op, n, n})
		default:
			acknowledged++
			steps = append(steps, step{op, n - 1, n})
		}
	}
	sum, _ := number(last) // operations contains the last read, so this is a number
	wrong := findLostUpdates(steps)
	if sum < acknowledged || sum > acknowledged+unknown {
		wrong = append(wrong, fmt.Sprintf("%d increments were acknowledged and %d more have an unknown outcome, but the sum is %d",
			acknowledged, unknown, sum))
	}
	return wrong
}

// checkList compares the final list with the appended elements. Each acknowledged
// element must be in the list, no rejected one may be, and none may be there twice.
// Every read must have returned a prefix of the list, and the order of the elements
// must be consistent with the order in time.
func checkList(operations []history.Operation, last history.Text) []string {
	var wrong []string
	place := map[string]int{}
	for i, element := range strings.Fields(string(last)) {
		if _, twice := place[element]; twice {
			wrong = append(wrong, fmt.Sprintf("element %s is in the list twice", element))
		}
		place[element] = i
	}

	// An element can have several outcomes, because a client retries after a conflict.
	// Keep the first one that is OK or unknown.
	outcomes := map[string]history.Outcome{}
	var steps []step
	foundWrongRead := false // one is enough: after a lost element, nearly all reads are wrong
	for _, op := range operations {
		if op.Input.Kind == history.Get {
			if op.Output.Outcome != history.OK {
				continue
			}
			if !foundWrongRead && !strings.HasPrefix(string(last)+" ", string(op.Output.Value)+" ") && op.Output.Value != "" {
				foundWrongRead = true
				wrong = append(wrong, fmt.Sprintf("client %d read %q, which is not a prefix of the final list", op.Client, op.Output.Value))
			}
			length := len(strings.Fields(string(op.Output.Value)))
			steps = append(steps, step{op, length, length})
			continue
		}
		elements := strings.Fields(string(op.Input.Value))
		element := elements[len(elements)-1]
		if at, there := place[element]; there && op.Output.Outcome == history.OK {
			steps = append(steps, step{op, at, at + 1})
		}
		if known := outcomes[element]; known != history.OK && known != history.Unknown {
			outcomes[element] = op.Output.Outcome
		}
	}
	for element, outcome := range outcomes {
		_, there := place[element]
		switch {
		case outcome == history.OK && !there:
			wrong = append(wrong, fmt.Sprintf("element %s was acknowledged, but is missing", element))
		case outcome != history.OK && outcome != history.Unknown && there:
			wrong = append(wrong, fmt.Sprintf("element %s is in the list, although the cluster rejected it", element))
		}
		delete(place, element)
	}
	for element := range place {
		wrong = append(wrong, fmt.Sprintf("element %s is in the list, but no client wrote it", element))
	}
	slices.Sort(wrong)
	return append(wrong, findLostUpdates(steps)...)
}

// step is an operation on a value that only grows, with the size of the value before
// and after it.
type step struct {
	op            history.Operation
	before, after int
}

// findLostUpdates finds an operation that saw a smaller value than another operation
// that had ended before it began.
func findLostUpdates(steps []step) []string {
	ended := slices.SortedFunc(slices.Values(steps), func(a, b step) int { return cmp.Compare(a.op.Return, b.op.Return) })
	begun := slices.SortedFunc(slices.Values(steps), func(a, b step) int { return cmp.Compare(a.op.Call, b.op.Call) })
	largest := step{after: math.MinInt}
	for _, s := range begun {
		for len(ended) > 0 && ended[0].op.Return < s.op.Call {
			if ended[0].after > largest.after {
				largest = ended[0]
			}
			ended = ended[1:]
		}
		if s.before < largest.after {
			return []string{fmt.Sprintf("client %d reached size %d after client %d had already reached %d",
				s.op.Client, s.after, largest.op.Client, largest.after)}
		}
	}
	return nil
}
