package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"balsa/api/wire"

	"github.com/danielgtaylor/huma/v2"
)

func init() {
	// huma has only package variables for these settings. Lists in our responses are
	// never null, and every error is a problem.
	huma.DefaultArrayNullable = false
	huma.NewErrorWithContext = problemFromHuma
	huma.NewError = func(status int, message string, errs ...error) huma.StatusError {
		return problemFromHuma(nil, status, message, errs...)
	}
}

// Tags group the operations in the OpenAPI document and in Swagger UI.
const (
	tagText     = "Text"
	tagBytes    = "Bytes"
	tagBatch    = "Batch"
	tagTxn      = "Transactions"
	tagSessions = "Sessions"
	tagMembers  = "Members"
	tagCluster  = "Cluster"
)

const description = `A replicated key-value store. Every node accepts every request. It forwards writes to the leader, and asks the leader to confirm linearizable reads. The [dashboard](/ui) shows the cluster.

* Errors are ` + "`application/problem+json`" + ` with a stable ` + "`type`" + `; [/problems](/problems) lists them. **504 outcome-unknown is not "failed"**: the write may have happened. To make retries safe, write in a session.
* The *revision* of a key is the log index of its last write. It increases with each write, and it is also the ETag of the key.
* Keys in paths are percent-decoded once and may contain slashes. If the request header ` + "`" + wire.HeaderKeyLength + "`" + ` is not the length of the key in bytes, a proxy has changed the path, and the node rejects the request.
* The bodies of ` + "`/api/kv/{key}`" + ` are the value itself, never JSON. If a generated client treats all bodies as JSON, use the operations under Text, or switch that off. In openapi-fetch, pass ` + "`parseAs: \"text\"`" + ` and ` + "`bodySerializer: (text) => text`" + `.
* The request header ` + "`" + wire.HeaderTimeout + "`" + ` limits how many milliseconds the node waits for the cluster. Set it a little below your own timeout to learn why a request failed.
* The header ` + "`" + wire.HeaderCluster + "`" + ` contains the ID of the cluster. Send it back, and the nodes of other clusters refuse the request with 421: revisions and sessions mean something else there.
* The header ` + "`" + wire.HeaderNode + "`" + ` of every response contains the ID of the node that answered.
* The header ` + "`" + wire.HeaderLeaderContact + ": never`" + ` means that the node has not heard from a leader since it started. Its local state may then lack recent writes, even some that it returned before the restart.`

// newOpenAPI returns the huma API to register the operations on.
func newOpenAPI(adapter adapter, version string) huma.API {
	config := huma.DefaultConfig("balsa", version)
	config.Info.Description = description
	// A relative URL: Swagger UI sends requests to the node that served it.
	config.Servers = []*huma.Server{{URL: "/", Description: "this node"}}
	config.Tags = []*huma.Tag{
		{Name: tagText, Description: "Keys and values as JSON strings."},
		{Name: tagBytes, Description: "Values as raw bytes, with compare-and-set through ETags."},
		{Name: tagBatch, Description: "Many operations in one request."},
		{Name: tagTxn, Description: "Comparisons and writes of several keys, which take effect together."},
		{Name: tagSessions, Description: "Safe retries: writes that take effect only once."},
		{Name: tagMembers, Description: "Membership changes and leadership transfer."},
		{Name: tagCluster, Description: "The state of this node and its cluster."},
	}
	config.OnAddOperation = append(config.OnAddOperation, addExamples)
	if adapter.clients != nil {
		describeRights(&config)
	}
	// The hooks would add a $schema field to every body. The empty paths disable huma's
	// own routes for the document and the UI; see mountDocument and mountUI.
	config.CreateHooks = nil
	config.OpenAPIPath, config.DocsPath, config.SchemasPath = "", "", ""
	format := huma.Format{Marshal: writeJSON, Unmarshal: json.Unmarshal}
	config.Formats = map[string]huma.Format{"application/json": format, "json": format}
	api := huma.NewAPI(config, adapter)
	// The response to a batch contains problems, too.
	api.OpenAPI().Components.Schemas.RegisterTypeAlias(reflect.TypeFor[problem](), reflect.TypeFor[wire.Problem]())
	return api
}

// buffers are for JSON texts and the bodies of requests.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// maxPooledBuffer is the capacity of the largest buffer that returns to the pool. The next request
// may be a small one from a slow client, which needs no space in the budget for bodies.
const maxPooledBuffer = 32 << 10

// writeJSON sends v with a single write. It ignores write errors: they mean that the
// client has disconnected.
func writeJSON(w io.Writer, v any) error {
	buffer := newBuffer()
	defer recycle(buffer)
	if err := encodeJSON(buffer, v); err != nil {
		return err
	}
	_, _ = w.Write(buffer.Bytes())
	return nil
}

func encodeJSON(buffer *bytes.Buffer, v any) error {
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(v)
}

// jsonType is the Content-Type of JSON.
var jsonType = []string{"application/json"}

// sendJSON sends the response to a write.
func (h *handler) sendJSON(w http.ResponseWriter, v any) {
	h.setLeader(w)
	w.Header()["Content-Type"] = jsonType
	_ = writeJSON(w, v)
}

// newBuffer returns an empty buffer; see recycle.
func newBuffer() *bytes.Buffer {
	buffer := buffers.Get().(*bytes.Buffer)
	buffer.Reset()
	return buffer
}

func recycle(buffer *bytes.Buffer) {
	if buffer.Cap() <= maxPooledBuffer {
		buffers.Put(buffer)
	}
}

// schemaOf returns a reference to the schema of T, and adds the schema to the document
// if it is missing.
func schemaOf[T any](api huma.API) *huma.Schema {
	return api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[T](), true, "")
}

// problemResponses returns the documentation of the error responses of an operation,
// one for each status. It adds the problem types that all operations have in common.
func problemResponses(api huma.API, uris ...string) map[string]*huma.Response {
	responses := map[string]*huma.Response{}
	addProblems(responses, api.OpenAPI().Components.Schemas, append(uris, wire.HostNotAllowed, wire.Internal)...)
	return responses
}

func addProblems(responses map[string]*huma.Response, schemas huma.Registry, uris ...string) {
	schema := schemas.Schema(reflect.TypeFor[problem](), true, "")
	for _, uri := range uris {
		t, ok := wire.LookupProblem(uri)
		if !ok {
			panic("unknown problem type " + uri)
		}
		line := fmt.Sprintf("**%s**: %s %s", t.Title, t.Explanation, t.Remedy)
		status := strconv.Itoa(t.Status)
		if r, ok := responses[status]; ok {
			r.Description += "\n\n" + line
			continue
		}
		example := wire.Problem{Type: t.URI, Title: t.Title, Status: t.Status}
		responses[status] = &huma.Response{Description: line, Content: map[string]*huma.MediaType{
			wire.ProblemContentType: {Schema: schema, Example: example},
		}}
	}
}

// requestSchemas are the schemas that reject unknown fields.
var requestSchemas = []string{
	"WriteRequest", "BatchRequest", "BatchOperation", "Txn", "Condition", "TxnOperation",
	"MemberRequest", "TransferRequest", "SessionRequest", "InitRequest",
}

// mountDocument serves the OpenAPI document of the operations on api. The first request
// renders it.
func mountDocument(routes routes, api huma.API) {
	spec := api.OpenAPI()
	for name, schema := range spec.Components.Schemas.Map() {
		if !slices.Contains(requestSchemas, name) {
			// Responses may gain fields in later versions, and clients must tolerate
			// them.
			schema.AdditionalProperties = nil
		}
	}
	refineTypes(spec)
	rendered := sync.OnceValue(func() document { return render(spec) })
	serveJSON := func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(rendered().json)
	}
	routes.open("/spec", serveJSON)
	routes.open("/spec.json", serveJSON)
	routes.open("/spec.yaml", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/yaml")
		_, _ = w.Write(rendered().yaml)
	})
}

// refineTypes adds what the tags of Go types cannot express, for generated clients.
func refineTypes(spec *huma.OpenAPI) {
	problemType := spec.Components.Schemas.Map()["Problem"].Properties["type"]
	for _, t := range wire.ProblemTypes {
		problemType.Enum = append(problemType.Enum, t.URI)
	}
	// oapi-codegen declares a type BatchResponse of its own, for the operation "batch".
	spec.Components.Schemas.Map()["BatchResponse"].Extensions = map[string]any{"x-go-name": "BatchResults"}
	raw := spec.Paths["/api/kv/{key}"]
	for _, p := range slices.Concat(raw.Get.Parameters, raw.Put.Parameters, raw.Delete.Parameters) {
		if strings.HasPrefix(p.Name, "If-") {
			p.Schema = &huma.Schema{AnyOf: []*huma.Schema{{Type: huma.TypeString}, {Type: huma.TypeInteger, Format: "int64", Minimum: new(1.0)}}}
		}
	}
}

type document struct {
	json, yaml []byte
}

func render(spec *huma.OpenAPI) document {
	asJSON, err := json.MarshalIndent(spec, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("rendering the OpenAPI document: %v", err))
	}
	asYAML, err := spec.YAML()
	if err != nil {
		panic(fmt.Sprintf("rendering the OpenAPI document: %v", err))
	}
	return document{json: asJSON, yaml: asYAML}
}
