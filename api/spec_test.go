package api_test

import (
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/go-chi/chi/v5"
)

// loadSpec returns the OpenAPI document that a server of this package serves.
func loadSpec(t *testing.T) *openapi3.T {
	t.Helper()
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	got := send(t, "GET", server.URL+"/spec", "")
	if got.status != 200 || got.header.Get("Content-Type") != "application/json" {
		t.Fatalf("/spec: %d, %s", got.status, got.header.Get("Content-Type"))
	}
	spec, err := openapi3.NewLoader().LoadFromData([]byte(got.body))
	if err != nil {
		t.Fatal(err)
	}
	return spec
}

func TestSpecIsValidOpenAPI31(t *testing.T) {
	spec := loadSpec(t)
	if !strings.HasPrefix(spec.OpenAPI, "3.1.") {
		t.Errorf("version %s, want 3.1", spec.OpenAPI)
	}
	if err := spec.Validate(t.Context(), openapi3.EnableExamplesValidation()); err != nil {
		t.Error(err)
	}
	for _, server := range spec.Servers {
		if !strings.HasPrefix(server.URL, "/") {
			t.Errorf("server %s: the URL must be relative, so that requests go to the node that served the document", server.URL)
		}
	}
}

func TestSpecAllowsNoUnknownFieldsInRequests(t *testing.T) {
	var check func(operation string, schema *openapi3.SchemaRef)
	check = func(operation string, schema *openapi3.SchemaRef) {
		if schema == nil {
			return
		}
		allowed := schema.Value.AdditionalProperties.Has
		if len(schema.Value.Properties) > 0 && (allowed == nil || *allowed) {
			t.Errorf("%s: %s allows unknown fields, which the node rejects", operation, schema.Ref)
		}
		check(operation, schema.Value.Items)
		for _, field := range schema.Value.Properties {
			check(operation, field)
		}
	}
	for _, item := range loadSpec(t).Paths.Map() {
		for _, operation := range item.Operations() {
			if body := operation.RequestBody; body != nil && body.Value.Content["application/json"] != nil {
				check(operation.OperationID, body.Value.Content["application/json"].Schema)
			}
		}
	}
}

// oapi-codegen declares types for each schema and each operation, all in one package.
func TestSpecLeadsToDistinctGoNames(t *testing.T) {
	spec := loadSpec(t)
	declared := map[string]bool{}
	declare := func(name string) {
		key := strings.ToLower(strings.ReplaceAll(name, "-", ""))
		if declared[key] {
			t.Errorf("%s would be declared twice: give the schema an x-go-name", name)
		}
		declared[key] = true
	}
	for name, schema := range spec.Components.Schemas {
		if goName, ok := schema.Value.Extensions["x-go-name"].(string); ok {
			name = goName
		}
		declare(name)
	}
	for _, item := range spec.Paths.Map() {
		for _, operation := range item.Operations() {
			declare(operation.OperationID + "Response")
			declare(operation.OperationID + "Params")
		}
	}
}

func TestSpecIsServedAsJSONAndYAML(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	plain := send(t, "GET", server.URL+"/spec", "")
	asJSON := send(t, "GET", server.URL+"/spec.json", "")
	if plain.status != 200 || plain.body != asJSON.body {
		t.Errorf("/spec (%d) and /spec.json (%d) differ", plain.status, asJSON.status)
	}
	asYAML := send(t, "GET", server.URL+"/spec.yaml", "")
	if asYAML.status != 200 || asYAML.header.Get("Content-Type") != "application/yaml" {
		t.Fatalf("/spec.yaml: %d, %s", asYAML.status, asYAML.header.Get("Content-Type"))
	}
	fromYAML, err := openapi3.NewLoader().LoadFromData([]byte(asYAML.body))
	if err != nil {
		t.Fatal(err)
	}
	if fromYAML.Paths.Len() != loadSpec(t).Paths.Len() {
		t.Errorf("/spec.yaml has %d paths", fromYAML.Paths.Len())
	}
}

// pagesOnly are the routes that the document omits: the document itself, Swagger UI,
// the explanations of the problem types, and the dashboard with its files.
var pagesOnly = []string{"/", "/spec", "/spec.json", "/spec.yaml", "/swagger-ui.css", "/swagger-ui-bundle.js",
	"/swagger-ui-standalone-preset.js", "/favicon-16x16.png", "/favicon-32x32.png", "/oauth2-redirect.html",
	"/problems", "/problems/{name}", "/ui"}

func TestSpecListsEveryRoute(t *testing.T) {
	spec := loadSpec(t)
	router := api.New(api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: &apitest.Cluster{}}).(chi.Routes)
	documented := 0
	err := chi.Walk(router, func(method, route string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		if slices.Contains(pagesOnly, route) || strings.HasPrefix(route, "/ui/") {
			return nil
		}
		path := strings.Replace(route, "*", "{key}", 1)
		item := spec.Paths.Value(path)
		if item == nil || item.GetOperation(method) == nil {
			t.Errorf("%s %s is served, but not documented", method, path)
			return nil
		}
		documented++
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	described := 0
	for _, item := range spec.Paths.Map() {
		described += len(item.Operations())
	}
	if documented != described || documented == 0 {
		t.Errorf("%d operations are served, %d described", documented, described)
	}
}

// A node without a token file has nothing to authorize, so its document does not mention it.
func TestSpecDescribesRights(t *testing.T) {
	k := newTokens(t)
	server, _ := serveRestricted(t, k)
	spec, err := openapi3.NewLoader().LoadFromData([]byte(send(t, "GET", server.URL+"/spec", "").body))
	if err != nil {
		t.Fatal(err)
	}
	if err := spec.Validate(t.Context(), openapi3.EnableExamplesValidation()); err != nil {
		t.Error(err)
	}
	for path, item := range spec.Paths.Map() {
		for method, operation := range item.Operations() {
			restricted := operation.Security != nil && operation.Responses.Status(401) != nil && operation.Responses.Status(403) != nil
			if restricted == slices.Contains(openRoutes, path) {
				t.Errorf("%s %s: restricted %v", method, path, restricted)
			}
		}
	}
	if plain := loadSpec(t); len(plain.Components.SecuritySchemes) > 0 {
		t.Error("a node without access control describes how to authorize")
	}
}

// Every response must have a documented status and media type, and match the documented
// schema.
func TestResponsesMatchSpec(t *testing.T) {
	spec := loadSpec(t)
	match, caughtUp := uint64(3), 43
	snapshot := &wire.SnapshotProgress{From: 7, Index: 3, Bytes: 1, Size: 2}
	cluster := &apitest.Cluster{
		StatusValue: wire.ClusterStatus{Role: "leader", Voters: []uint64{7}, FirstIndex: 1, ConfigurationIndex: 1, Receiving: snapshot,
			Change: &wire.PendingChange{Joint: true, OldVoters: []uint64{7}}, TransferTo: 8,
			Members: []wire.Member{{ID: 7, Status: wire.StatusAlive, Role: wire.RoleLeader, MatchIndex: &match,
				CaughtUp: &caughtUp, Snapshot: snapshot, Note: "a note"}}},
		ViewValue: exampleView(t),
		Leader:    2,
	}
	server := serve(t, apitest.NewStore(t), cluster)
	briefly := []string{wire.HeaderTimeout, "50"} // for revisions that never come
	for _, test := range []struct {
		operation, method, path, body string
		headers                       []string
		status                        int
	}{
		{"open-session", "POST", "/api/sessions", "", nil, 200}, // session 1, because this is log entry 1
		{"write", "POST", "/api/write", `{"key":"k","value":"v"}`, nil, 200},
		{"write", "POST", "/api/write", `{`, nil, 400},
		{"write", "POST", "/api/write", `{}`, nil, 422},
		{"write", "POST", "/api/write", ``, []string{"Origin", "http://evil.example"}, 403},
		{"write", "POST", "/api/write", `{}`, []string{"Content-Type", "text/plain"}, 415},
		{"read", "GET", "/api/read/k", "", nil, 200},
		{"read", "GET", "/api/read/none", "", nil, 404},
		{"read", "GET", "/api/read/k?consistency=stale&min_revision=999", "", briefly, 503},
		{"consistent-read", "GET", "/api/consistent_read/k", "", nil, 200},
		{"put", "PUT", "/api/kv/b", "\xff", nil, 200},
		{"put", "PUT", "/api/kv/b", "x", []string{"If-None-Match", "*"}, 412},
		{"put", "PUT", "/api/kv/b", "x", []string{"If-Match", "one"}, 400},
		{"read", "GET", "/api/read/b", "", nil, 406},
		{"get", "GET", "/api/kv/b", "", nil, 200},
		{"get", "GET", "/api/kv/b", "", []string{"If-None-Match", "*"}, 304},
		{"get", "GET", "/api/kv/b?consistency=x", "", nil, 422},
		{"get", "GET", "/api/kv/b", "", []string{"Host", "evil.example"}, 421},
		{"list", "GET", "/api/kv", "", nil, 200},
		{"list", "GET", "/api/kv?limit=1&values=false", "", nil, 200},
		{"list", "GET", "/api/kv?limit=0", "", nil, 422},
		{"list", "GET", "/api/kv?consistency=stale&min_revision=999", "", briefly, 503},
		{"batch", "POST", "/api/batch", `{"operations":[{"op":"get","key":"k"},{"op":"get","key":"b"},{"op":"get","key":"none"},{"op":"put","key":"k","value":""}]}`, nil, 200},
		{"batch", "POST", "/api/batch", `{`, nil, 400},
		{"batch", "POST", "/api/batch", `{}`, nil, 422},
		{"batch", "POST", "/api/batch", `{}`, []string{"Content-Type", "text/plain"}, 415},
		{"delete", "DELETE", "/api/kv/b", "", nil, 200},
		{"delete", "DELETE", "/api/kv/b", "", nil, 404},
		{"open-session", "POST", "/api/sessions", "", []string{"Origin", "http://evil.example"}, 403},
		{"put", "PUT", "/api/kv/b", "x", []string{"Idempotency-Key", `"1-2"`}, 200},
		{"put", "PUT", "/api/kv/b", "x", []string{"Idempotency-Key", `"1-1"`}, 409},
		{"delete", "DELETE", "/api/kv/b", "", []string{"Idempotency-Key", `"2-1"`}, 410},
		{"write", "POST", "/api/write", `{"key":"k","value":"v"}`, []string{"Idempotency-Key", `"2-1"`}, 410},
		{"close-session", "DELETE", "/api/sessions/1", "", nil, 200},
		{"close-session", "DELETE", "/api/sessions/one", "", nil, 422},
		{"get", "GET", "/api/kv/b?consistency=stale&min_revision=999", "", briefly, 503},
		{"watch", "GET", "/api/watch?after=0&wait=0s", "", nil, 200},
		{"watch", "GET", "/api/watch?after=999", "", briefly, 503},
		{"watch", "GET", "/api/watch?after=x", "", nil, 422},
		{"backup", "GET", "/api/backup", "", nil, 200},
		{"backup", "GET", "/api/backup?format=json", "", nil, 422},
		{"cluster", "GET", "/api/cluster", "", nil, 200},
		{"view", "GET", "/api/view", "", nil, 200},
		{"members", "GET", "/api/members", "", nil, 200},
		{"init", "POST", "/api/init", `{"ids":[1,2,3]}`, nil, 200},
		{"init", "POST", "/api/init", `{"ids":"1"}`, nil, 422},
		{"set-member", "POST", "/api/members", `{"id":4,"voter":true}`, nil, 202},
		{"set-member", "POST", "/api/members", `{"id":4,"voter":1}`, nil, 422},
		{"set-member", "POST", "/api/members", `{`, nil, 400},
		{"set-member", "POST", "/api/members", ``, []string{"Origin", "http://evil.example"}, 403},
		{"set-member", "POST", "/api/members", strings.Repeat(" ", 5000), nil, 413},
		{"set-member", "POST", "/api/members", `{}`, []string{"Content-Type", "text/plain"}, 415},
		{"remove-member", "DELETE", "/api/members/4", "", nil, 200},
		{"remove-member", "DELETE", "/api/members/four", "", nil, 422},
		{"transfer", "POST", "/api/leader", `{"to":2}`, nil, 200},
		{"transfer", "POST", "/api/leader", ``, nil, 200},
		{"transfer", "POST", "/api/leader", `{"to":-2}`, nil, 422},
		{"healthz", "GET", "/healthz", "", nil, 200},
		{"readyz", "GET", "/readyz", "", nil, 200},
		{"set-log-level", "PUT", "/api/log-level/debug", "", nil, 204},
		{"set-log-level", "PUT", "/api/log-level/loud", "", nil, 422},
	} {
		got := send(t, test.method, server.URL+test.path, test.body, test.headers...)
		if got.status != test.status {
			t.Errorf("%s %s: %d %s, want %d", test.method, test.path, got.status, got.body, test.status)
			continue
		}
		response := findOperation(t, spec, test.operation).Responses.Status(got.status)
		if response == nil {
			t.Errorf("%s: status %d is not documented", test.operation, got.status)
			continue
		}
		if got.body == "" && len(response.Value.Content) == 0 {
			continue
		}
		media := response.Value.Content[got.header.Get("Content-Type")]
		if media == nil {
			t.Errorf("%s: %d with %s is not documented", test.operation, got.status, got.header.Get("Content-Type"))
			continue
		}
		var value any
		if json.Unmarshal([]byte(got.body), &value) != nil {
			continue // raw bytes
		}
		if err := spec.ValidateSchemaJSON(media.Schema.Value, value, openapi3.EnableJSONSchema2020()); err != nil {
			t.Errorf("%s: %s does not match its schema: %v", test.operation, got.body, err)
		}
	}
}

// exampleView returns an overview in which most fields are set.
func exampleView(t *testing.T) (overview wire.Overview) {
	t.Helper()
	text, err := os.ReadFile("../cmd/balsa/internal/overview/testdata/dead-node.json")
	if err == nil {
		err = json.Unmarshal(text, &overview)
	}
	if err != nil {
		t.Fatal(err)
	}
	return overview
}

func findOperation(t *testing.T, spec *openapi3.T, id string) *openapi3.Operation {
	t.Helper()
	for _, item := range spec.Paths.Map() {
		for _, operation := range item.Operations() {
			if operation.OperationID == id {
				return operation
			}
		}
	}
	t.Fatalf("no operation %s", id)
	return nil
}
