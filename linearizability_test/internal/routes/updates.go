package routes

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// Updates lists the routes that read and modify a key in one operation. balsa has none. A fork might add these:
//
//	{Name: "POST /api/increment/{key}", Steps: []Step{Add(1)}, TakesSessions: true},
//	{Name: "POST /api/add/{key}?by=5", Steps: []Step{Add(5), Read}, Result: "value"},
//	{Name: "POST /api/append/{key}", Body: "{value}", Steps: []Step{Append}},
//	{Name: "POST /api/swap", Body: `{"key":"{key}","value":"{value}"}`, Steps: []Step{Read, Write}, Result: "old"},
//	{Name: "POST /api/take/{key}", Steps: []Step{Read, Delete}},
var Updates = []Update{}

// Update describes a read-modify-write route. It may refuse a missing key with the problem "key not found", or
// with a failed precondition at revision 0. Both count as a read that finds nothing.
type Update struct {
	// Name is the request's method and path. In both Name and Body, the clients replace {key} with a key, and {value}
	// with a unique text.
	Name, Body string
	// Steps are what the operation must do atomically: one change, and a [Read] if the response contains the value.
	Steps []Step
	// Result is the JSON field with the result of the Read. If Result is empty, the whole response is the result.
	Result string
	// TakesSessions reports that the route honors an idempotency key. Clients with a session then send each request twice.
	TakesSessions bool
}

// send sends the request once, and returns the result of its Read.
func (u Update) send(ctx context.Context, c call) (string, error) {
	fill := strings.NewReplacer("{key}", string(c.Key), "{value}", string(c.Value)).Replace
	method, path, _ := strings.Cut(u.Name, " ")
	response, err := c.node.Send(ctx, Request{Method: method, Path: fill(path), Body: fill(u.Body), IdempotencyKey: c.idempotencyKey})
	if err != nil || u.Result == "" {
		return strings.TrimSpace(string(response.Body)), err
	}
	var fields map[string]json.RawMessage
	if err := decode(response.Body, &fields); err != nil {
		return "", err
	}
	var text string
	if json.Unmarshal(fields[u.Result], &text) != nil { // a number, or no such field
		text = string(fields[u.Result])
	}
	return text, nil
}

// change returns the step that changes the key. It panics if the entry is invalid.
func (u Update) change() Step {
	changes := slices.DeleteFunc(slices.Clone(u.Steps), func(s Step) bool { return s == Read })
	if reads := len(u.Steps) - len(changes); len(changes) != 1 || reads > 1 || reads == 0 && u.Result != "" {
		panic(fmt.Sprintf("correct %q in routes.Updates: it needs one change and at most one Read, and a Result needs a Read", u.Name))
	}
	return changes[0]
}
