package api

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"
)

// handleWrite writes the key and the value in a JSON body, and sends the new revision.
func (h *handler) handleWrite(ctx context.Context, w http.ResponseWriter, r *request) error {
	if contentType := r.Header.Get("Content-Type"); !acceptsAsJSON(contentType) {
		return newProblem(wire.UnsupportedMediaType, "the body must be JSON, not "+quoteShort(contentType))
	}
	write, err := decodeWrite(r.body)
	if err != nil {
		return err
	}
	if write.Request, err = requestIDOf(r); err != nil {
		return err
	}
	result, err := r.store.Write(ctx, write)
	if err != nil {
		return err
	}
	h.setLeader(w)
	w.Header()["Content-Type"] = jsonType
	writeWriteResult(w, write.Key, result.Revision)
	return nil
}

// handleRead sends a key and its value as JSON, if they are valid UTF-8.
func (h *handler) handleRead(ctx context.Context, w http.ResponseWriter, r *request) error {
	item, found, err := lookUp(ctx, r)
	if err != nil {
		return h.readFailed(err)
	}
	if !found {
		return keyNotFound(r.key, item)
	}
	if !utf8.ValidString(r.key) || !utf8.Valid(item.Value) {
		return newProblem(wire.NotUTF8, "the key or its value is not valid UTF-8: use GET /api/kv/{key} to read the bytes")
	}
	h.setLeader(w)
	w.Header()[wire.HeaderAppliedIndex] = []string{strconv.FormatUint(item.Applied, 10)}
	w.Header()["Content-Type"] = jsonType
	h.respond(w, len(item.Value), func(w io.Writer) { writeReadResult(w, r.key, item) })
	return nil
}

// writeWriteResult writes a [wire.WriteResult]. Package json would need about four times as long.
func writeWriteResult(w io.Writer, key []byte, revision uint64) {
	out := newJSONStream(w)
	defer out.end()
	out.field(`{"key`, key)
	out.number(`,"revision":`, revision)
	out.WriteString("}\n")
}

// writeReadResult writes a [wire.ReadResult].
func writeReadResult(w io.Writer, key string, item kv.Item) {
	out := newJSONStream(w)
	defer out.end()
	out.field(`{"key`, []byte(key))
	out.field(`,"value`, item.Value)
	out.number(`,"revision":`, item.Revision)
	out.number(`,"applied_index":`, item.Applied)
	out.WriteString("}\n")
}

// keyNotFound also reports the applied index of the state that lacks the key.
func keyNotFound(key string, item kv.Item) *problem {
	p := newProblem(wire.KeyNotFound, "key "+quoteShort(key)+" does not exist")
	p.headers.Set(wire.HeaderAppliedIndex, strconv.FormatUint(item.Applied, 10))
	return p
}

type writeInput struct {
	IdempotencyKey string `header:"Idempotency-Key" doc:"Makes retries safe. The numbers of the session and of the request: 12-3 is request 3 of session 12. See POST /api/sessions."`
	RawBody        []byte `contentType:"application/json"`
}

type writeOutput struct {
	Leader string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body   wire.WriteResult
}

type readInput struct {
	Key string `path:"key" doc:"The key; it may contain slashes." example:"hello"`
	Recency
}

type consistentReadInput struct {
	Key string `path:"key" doc:"The key; it may contain slashes." example:"hello"`
}

type readOutput struct {
	AppliedIndex uint64 `header:"Balsa-Applied-Index" doc:"The same as applied_index."`
	Leader       string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body         func(huma.Context)
}

// registerText adds the endpoints for text, which use JSON.
func (h *handler) registerText(api huma.API) {
	write := huma.Operation{
		OperationID: "write",
		Metadata:    needs(access.Write),
		Method:      http.MethodPost,
		Path:        "/api/write",
		Tags:        []string{tagText},
		Summary:     "Write a key",
		Description: "Writes a key on any node, and returns its new revision once a majority of the nodes has stored the write. " +
			"Unknown fields are errors. The body is parsed as JSON even without a Content-Type, or with the one that `curl -d` sends by default.",
		RequestBody:      &huma.RequestBody{Description: "The key and its value.", Required: true},
		SkipValidateBody: true, // decodeWrite checks more than a schema can
		MaxBodyBytes:     min(h.config.maxJSONBody(), h.config.MaxBodyMemory) + 1,
		Responses: problemResponses(api, append([]string{wire.MalformedRequest, wire.CrossOrigin, wire.RequestTimeout, wire.TooLarge, wire.UnsupportedMediaType,
			wire.InvalidRequest, wire.Busy, wire.UnsupportedCommand, wire.NoLeader, wire.NotAMember, wire.Stopping, wire.OutcomeUnknown}, sessionProblems...)...),
	}
	direct[writeInput, writeOutput](api, write, h.handleWrite)
	// huma sees only a raw body, because decodeWrite parses it. The document needs its
	// schema.
	write.RequestBody.Content["application/json"].Schema = schemaOf[wire.WriteRequest](api)

	readResponses := func(problems ...string) map[string]*huma.Response {
		responses := problemResponses(api, append(problems, wire.KeyNotFound, wire.NotUTF8, wire.TooLarge,
			wire.InvalidRequest, wire.Busy, wire.NoQuorum, wire.NotAMember, wire.NotReady, wire.Stopping)...)
		responses["200"] = &huma.Response{Description: "The value.", Content: map[string]*huma.MediaType{
			"application/json": {Schema: schemaOf[wire.ReadResult](api)},
		}}
		return responses
	}
	direct[readInput, readOutput](api, huma.Operation{
		OperationID: "read",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/read/{key}",
		Tags:        []string{tagText},
		Summary:     "Read a key",
		Description: "Returns a value that reflects every write that any node acknowledged before this request. " +
			"With `consistency=stale`, the node answers from its local state instead, even without a leader.",
		SkipValidateParams: true, // the store checks the key, and lookUp the rest
		Responses:          readResponses(wire.RevisionNotReached, wire.RevisionLost),
	}, h.handleRead)
	direct[consistentReadInput, readOutput](api, huma.Operation{
		OperationID:        "consistent-read",
		Metadata:           needs(access.Read),
		Method:             http.MethodGet,
		Path:               "/api/consistent_read/{key}",
		Tags:               []string{tagText},
		Summary:            "Read a key (always linearizable)",
		Description:        "The same as `/api/read/{key}` without parameters.",
		SkipValidateParams: true,
		Responses:          readResponses(),
	}, h.handleRead)
}
