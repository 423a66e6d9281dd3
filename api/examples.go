package api

import (
	"encoding/json"

	"github.com/danielgtaylor/huma/v2"
)

// requestExamples are the JSON bodies that Swagger UI prefills, by operation ID. Without them, it
// combines all fields of a schema, even those that exclude each other, such as key and key_base64.
var requestExamples = map[string]string{
	"write": `{"key":"hello","value":"world"}`,
	"batch": `{"operations":[{"op":"put","key":"hello/a","value":"1"},{"op":"put","key":"hello/b","value":"2"}]}`,
	"txn": `{"if":[{"key":"hello","revision":0}],
		"then":[{"op":"put","key":"hello","value":"world"},{"op":"delete","key":"hello/a"}],
		"else":[{"op":"put","key":"hello","value":"again"}]}`,
	"open-session": `{"ttl":"10m"}`, // long enough to copy the session's number into another form
	"set-member":   `{"id":4}`,      // with an address, it would add a node that does not exist
	"transfer":     `{}`,            // any particular node may already be the leader
}

// responseExamples are needed for the same reason.
var responseExamples = map[string]string{
	"batch": `{"results":[{"revision":12},{"revision":13}]}`,
	"watch": `{"revision":13,"changes":[{"revision":12,"key":"hello","value":"world"},{"revision":13,"key":"hello","deleted":true}]}`,
}

// addExamples fills in an operation's form in Swagger UI. The examples for keys succeed on a new
// cluster, in the order of the page.
func addExamples(_ *huma.OpenAPI, op *huma.Operation) {
	if body, ok := requestExamples[op.OperationID]; ok {
		op.RequestBody.Content["application/json"].Example = json.RawMessage(body)
	}
	if body, ok := responseExamples[op.OperationID]; ok {
		op.Responses["200"].Content["application/json"].Example = json.RawMessage(body)
	}
	// huma puts an example tag into the schema, where Swagger UI ignores it. Optional parameters stay
	// empty, except that a watch needs "after" to show something, and "wait" to end.
	for _, p := range op.Parameters {
		if len(p.Schema.Examples) > 0 && (p.Required || op.OperationID == "watch") {
			p.Example = p.Schema.Examples[0]
		}
	}
}
