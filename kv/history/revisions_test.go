package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// randomRevisions simulates a correct store with a few keys and concurrent clients. Some
// clients get no response.
func randomRevisions(seed uint64, n int) ([]Change, []Operation) {
	rng := rand.New(rand.NewPCG(seed, 0))
	var changes []Change
	var operations []Operation
	state := map[Text]Change{}
	free := make([]int64, 8) // when each client can send its next request
	for i := range int64(n) {
		at := 100 * (i + 1) // the operations take effect in this order
		client := rng.IntN(len(free))
		if free[client] >= at {
			continue
		}
		op := Operation{Client: client, Call: at - rng.Int64N(at-free[client]), Return: at + rng.Int64N(1000)}
		free[client] = op.Return
		op.Input.Key = Text(fmt.Sprintf("k%d", rng.IntN(3)))
		now := state[op.Input.Key]
		revision := uint64(i + 10)
		write := func(c Change) {
			c.Revision, c.Key = revision, op.Input.Key
			changes = append(changes, c)
			if state[c.Key] = c; c.Deleted {
				state[c.Key] = Change{}
			}
			op.Output.Revision = revision
		}
		op.Output.Outcome = OK
		switch rng.IntN(6) {
		case 0, 1:
			op.Input.Kind, op.Input.Value = Put, Text(fmt.Sprint(i))
			write(Change{Value: op.Input.Value})
		case 2:
			op.Input.Kind, op.Input.Value, op.Input.Expected = CompareAndSet, Text(fmt.Sprint(i)), 1
			op.Output = Output{Outcome: Conflict, Revision: now.Revision}
		case 3:
			if op.Input.Kind = Delete; now.Revision == 0 {
				op.Output = []Output{{Outcome: Failed}, {Outcome: OK, Revision: revision - 1}}[i%2] // balsa and etcd
			} else {
				op.Output.Found = true
				write(Change{Deleted: true})
			}
		default:
			op.Input.Kind = Get
			op.Output = Output{Outcome: OK, Found: now.Revision != 0, Value: now.Value, Revision: now.Revision}
		}
		if !op.Input.Kind.reads() && rng.IntN(10) == 0 && op.Output.Outcome != Conflict {
			op.Output, op.Return = Output{Outcome: Unknown}, 0
		}
		operations = append(operations, op)
	}
	return changes, operations
}

func TestChangesExplainCorrectHistories(t *testing.T) {
	for seed := range uint64(200) {
		changes, operations := randomRevisions(seed, 300)
		if wrong := CheckChanges(changes, operations); len(wrong) > 0 {
			t.Fatalf("seed %d: %q", seed, wrong)
		}
		if v := Check(t.Context(), History{Operations: operations}, time.Minute); seed < 20 && v.Result != Linearizable {
			t.Fatalf("seed %d: %v", seed, v)
		}
	}
}

func TestCheckChangesTakesLongHistories(t *testing.T) {
	changes, operations := randomRevisions(1, 300_000)
	if wrong := CheckChanges(changes, operations); len(wrong) > 0 || len(operations) < 10_000 {
		t.Errorf("%d operations: %q", len(operations), wrong)
	}
}

func TestCheckChangesFindsErrors(t *testing.T) {
	find := func(operations []Operation, matches func(Operation) bool) int {
		return slices.IndexFunc(operations[50:], matches) + 50
	}
	for name, damage := range map[string]struct {
		do   func(changes *[]Change, operations []Operation)
		want string
	}{
		"a lost change":     {func(c *[]Change, _ []Operation) { *c = slices.Delete(*c, 20, 22) }, "was not reported"},
		"a repeated change": {func(c *[]Change, _ []Operation) { *c = slices.Insert(*c, 20, (*c)[20]) }, "was reported twice"},
		"changed order":     {func(c *[]Change, _ []Operation) { (*c)[20], (*c)[21] = (*c)[21], (*c)[20] }, "follows one at revision"},
		"an invented change": {func(c *[]Change, _ []Operation) {
			*c = append(*c, Change{Revision: 1 << 40, Key: "k1", Value: "invented"})
		}, "no client made the change"},
		"another value": {func(_ *[]Change, o []Operation) {
			o[find(o, func(op Operation) bool { return op.Input.Kind == Put && op.Output.Outcome == OK })].Input.Value = "other"
		}, "but the change has value"},
		"a value that was never read": {func(_ *[]Change, o []Operation) {
			o[find(o, func(op Operation) bool { return op.Input.Kind == Get && op.Output.Found })].Output.Value = "other"
		}, "saw"},
		"a stale read": {func(_ *[]Change, o []Operation) {
			old := o[slices.IndexFunc(o, func(op Operation) bool { return op.Input.Kind == Get && op.Output.Found })]
			last := len(o) - 1
			for o[last].Input.Kind != Get {
				last--
			}
			o[last].Input, o[last].Output = old.Input, old.Output
		}, "had already reached revision"},
	} {
		changes, operations := randomRevisions(1, 300)
		damage.do(&changes, operations)
		if wrong := strings.Join(CheckChanges(changes, operations), "; "); !strings.Contains(wrong, damage.want) {
			t.Errorf("%s: got %q, want %q", name, wrong, damage.want)
		}
	}
}
