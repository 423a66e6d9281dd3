package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"time"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"

	"github.com/danielgtaylor/huma/v2"
)

// maxBatchValues is the total length of the values, as JSON text, after which the response to a
// batch is full. Otherwise, a short request for many long values could fill the memory.
const maxBatchValues = 4 << 20

// A batch must fit into one call of Store.WriteAll.
const _ = uint(kv.MaxBatch - wire.MaxBatchOperations)

// batchOps are the operations of a batch. Each has the ID of the endpoint that executes it
// alone, and needs the same right.
var batchOps = []string{wire.OpGet, wire.OpPut, wire.OpDelete, wire.OpTxn}

type batchInput struct {
	RawBody []byte `contentType:"application/json"`
}

type batchOutput struct {
	Leader string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body   func(huma.Context)
}

// registerBatch adds the endpoint for many operations in one request.
func (h *handler) registerBatch(api huma.API) {
	batch := huma.Operation{
		OperationID: "batch",
		Metadata:    needs(access.Read),
		Method:      http.MethodPost,
		Path:        "/api/batch",
		Tags:        []string{tagBatch},
		Summary:     "Execute many operations",
		Description: "Executes up to 1,024 operations, which is several times faster than single requests. " +
			"Each comparison and write of a transaction counts as one. " +
			"The batch itself is **not a transaction**: some operations may fail while others succeed. " +
			"The status is 200 even if all of them have failed. With any other status except 500, no operation was executed.\n\n" +
			"If no response arrives, the outcome of all writes is unknown. To repeat them safely, give each an `idempotency_key`. " +
			"The response has space for values of 4 MiB in total, as JSON text; reads beyond that fail with too-large and can be repeated alone.",
		RequestBody:      &huma.RequestBody{Description: "The operations.", Required: true},
		SkipValidateBody: true, // decodeStrict checks more than a schema can
		MaxBodyBytes:     wire.MaxBatchBytes + 1,
		Responses: problemResponses(api, wire.MalformedRequest, wire.CrossOrigin, wire.RequestTimeout, wire.TooLarge, wire.UnsupportedMediaType,
			wire.InvalidRequest, wire.Busy, wire.NotAMember, wire.Stopping),
	}
	batch.Responses["200"] = &huma.Response{Description: "The results.", Content: map[string]*huma.MediaType{
		"application/json": {Schema: schemaOf[wire.BatchResponse](api)},
	}}
	direct[batchInput, batchOutput](api, batch, h.batch)
	batch.RequestBody.Content["application/json"].Schema = schemaOf[wire.BatchRequest](api)
}

func (h *handler) batch(ctx context.Context, w http.ResponseWriter, r *request) error {
	if contentType := r.Header.Get("Content-Type"); !acceptsAsJSON(contentType) {
		return newProblem(wire.UnsupportedMediaType, "the body must be JSON, not "+quoteShort(contentType))
	}
	b := &batch{handler: h, store: r.store, client: w.(*recorder).client}
	b.response = bodyInFlight{memory: &h.memory, w: w}
	defer b.response.end()
	// Besides its steps, a transaction has two objects, and "txn" twice.
	objects := wire.MaxBatchOperations + min(bytes.Count(r.body, []byte(`"txn"`)), 2*wire.MaxBatchOperations)
	if p := b.response.reserveOperations(r.body, objects); p != nil {
		return p
	}
	began, err := decodeInTurn(ctx, h.decoders, r.body, b.parse)
	if err != nil {
		return err
	}
	b.submitWrites(ctx)
	b.read(ctx)
	b.report(ctx, time.Since(began))
	b.encodeProblems()
	// From now on, it waits for the client, and needs only the results.
	b.operations, b.reads, b.writes, b.writePlaces, b.sessions = nil, nil, nil, nil, nil
	_ = b.response.advance(0, true)
	h.setLeader(w)
	w.Header()["Content-Type"] = jsonType
	// The client can read a response with a length without chunks. To keep the whole text
	// instead of encoding it twice would need up to six times as much memory as the values.
	var length byteCount
	b.encode(&length)
	w.Header().Set("Content-Length", strconv.Itoa(int(length)))
	b.encode(&b.response)
	return nil
}

// parse decodes and validates the operations. It returns the time from which they count as begun.
func (b *batch) parse(body []byte) (began time.Time, err error) {
	if b.operations, err = decodeBatch(body); err != nil {
		return began, err
	}
	b.results, began = make([]batchResult, len(b.operations)), time.Now()
	b.sort()
	return began, nil
}

// byteCount is a writer that only counts.
type byteCount int

func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}

// decodeBatch parses the body of POST /api/batch.
func decodeBatch(body []byte) ([]wire.BatchOperation, error) {
	// To grow the slice would take a third of the time.
	expected := min(bytes.Count(body, []byte(`"op"`)), wire.MaxBatchOperations)
	request := wire.BatchRequest{Operations: make([]wire.BatchOperation, 0, expected)}
	const want = `; want {"operations":[{"op":"put","key":"...","value":"..."},{"op":"txn","txn":{...}}]}`
	err := decodeAtMost(wire.MaxBatchOperations, body, &request, want)
	if errors.Is(err, errTooManyElements) || err == nil && len(request.Operations) == 0 {
		err = newProblem(wire.InvalidRequest, fmt.Sprintf("the batch has too many operations or none: "+
			"send 1 to %d, where each comparison and write of a transaction counts as one", wire.MaxBatchOperations))
	}
	return request.Operations, err
}

// batch is a request for many operations. Each gets the same checks, limits and errors as in
// a request of its own.
type batch struct {
	*handler
	store      Store
	client     access.Client
	operations []wire.BatchOperation
	results    []batchResult
	failures   int // among the results
	// response holds the memory for the operations and the values. A read without space fails alone, because the
	// writes have been executed by then.
	response bodyInFlight

	reads  []batchRead
	writes []kv.Write
	// writePlaces are the places of writes in operations.
	writePlaces []int
	// sessions are those of the writes.
	sessions map[uint64]bool
}

type batchRead struct {
	key   []byte
	place int // in operations
}

// batchResult is the result of an operation.
type batchResult struct {
	problem     *wire.Problem
	problemText string // see encodeProblems
	kv.Item            // without a value if the operation is a write
	succeeded   *bool  // only of a transaction
}

// fail keeps only the body of the problem. Its headers would need three times as much memory.
func (b *batch) fail(place int, p *problem) {
	b.results[place].problem = new(p.Problem)
	b.failures++
	p.closeIfUnable(b.response.w.Header())
}

// sort validates the operations, and separates reads and writes.
func (b *batch) sort() {
	b.sessions = map[uint64]bool{}
	for i, operation := range b.operations {
		key, value := operation.Bytes()
		if p := checkOperation(operation, value); p != nil {
			b.fail(i, p)
			continue
		}
		if operation.Op == wire.OpGet {
			b.reads = append(b.reads, batchRead{key, i})
			continue
		}
		write, err := b.writeOf(operation, key, value)
		if err != nil {
			b.fail(i, b.failed(err))
			continue
		}
		b.writes = append(b.writes, write)
		b.writePlaces = append(b.writePlaces, i)
	}
}

// writeOf converts a put, a delete or a transaction, if the client may write.
func (b *batch) writeOf(operation wire.BatchOperation, key, value []byte) (w kv.Write, err error) {
	if p := missingRight(b.client, access.Write); p != nil {
		return w, p
	}
	w = kv.Write{Key: key, Value: value, Delete: operation.Op == wire.OpDelete, Expected: operation.IfRevision}
	if operation.Op == wire.OpTxn {
		if w.Txn, err = txnOf(operation.Txn); err != nil {
			return w, err
		}
	}
	w.Request, err = b.requestOf(operation)
	return w, err
}

// checkOperation rejects an operation with a field that would have no effect, or without one
// that it needs. The store checks the key.
func checkOperation(operation wire.BatchOperation, value []byte) *problem {
	detail := ""
	switch {
	case !slices.Contains(batchOps, operation.Op):
		detail = `"op" must be get, put, delete or txn, not ` + quoteShort(operation.Op)
	case (operation.Op == wire.OpTxn) != (operation.Txn != nil):
		detail = `a transaction needs both "op":"txn" and the field "txn", with the body of POST /api/txn`
	case operation.Txn != nil && (operation.Key != "" || operation.KeyBase64 != nil || operation.IfRevision != nil):
		detail = `the keys and comparisons of a transaction belong in its field "txn"`
	case operation.Key != "" && operation.KeyBase64 != nil, operation.Value != nil && operation.ValueBase64 != nil:
		detail = "the key and the value must be text or Base64, not both"
	case operation.Op == wire.OpPut && value == nil:
		detail = `"value" is missing (an empty value is "")`
	case operation.Op != wire.OpPut && value != nil:
		detail = `only put has a "value"`
	case operation.Op == wire.OpGet && (operation.IfRevision != nil || operation.IdempotencyKey != ""):
		detail = `"if_revision" and "idempotency_key" are only for writes`
	case operation.Op == wire.OpDelete && operation.IfRevision != nil && *operation.IfRevision == 0:
		detail = `"if_revision" of a delete must not be 0: a key that does not exist cannot be deleted`
	default:
		return nil
	}
	return newProblem(wire.InvalidRequest, detail)
}

// requestOf returns the request of a session that the operation belongs to, if any.
func (b *batch) requestOf(operation wire.BatchOperation) (kv.RequestID, error) {
	if operation.IdempotencyKey == "" {
		return kv.RequestID{}, nil
	}
	request, ok := parseRequestID(`"` + operation.IdempotencyKey + `"`)
	switch {
	case !ok:
		return request, newProblem(wire.MalformedRequest, fmt.Sprintf(
			`"idempotency_key" must be a session number and a request number, such as "12-3"; got %s; open a session with POST /api/sessions`,
			quoteShort(operation.IdempotencyKey)))
	case b.sessions[request.Session]:
		return request, newProblem(wire.InvalidRequest, fmt.Sprintf(
			"session %d has another write in this batch, but handles one at a time: use a session for each", request.Session))
	}
	b.sessions[request.Session] = true
	return request, nil
}

func (b *batch) submitWrites(ctx context.Context) {
	if len(b.writes) == 0 {
		return
	}
	for i, o := range b.store.WriteAll(ctx, b.writes) {
		place, w := b.writePlaces[i], b.writes[i]
		switch {
		case o.Err != nil && w.Txn != nil:
			b.fail(place, b.txnFailed(o.Err))
		case o.Err != nil:
			b.fail(place, b.failed(o.Err))
		case w.Delete && !o.Existed:
			b.fail(place, newProblem(wire.KeyNotFound, "key "+quoteShort(string(w.Key))+" does not exist"))
		default:
			b.results[place].Revision = o.Revision
			if w.Txn != nil {
				b.results[place].succeeded = new(o.Succeeded)
			}
		}
	}
}

// read reads all keys after a single confirmation by the leader.
func (b *batch) read(ctx context.Context) {
	if len(b.reads) == 0 {
		return
	}
	unconfirmed := b.store.ReadBarrier(ctx, len(b.reads))
	space := maxBatchValues
	for _, r := range b.reads {
		if space <= 0 {
			b.fail(r.place, newProblem(wire.TooLarge, "the values before this one have filled the response: read this key in another request"))
			continue
		}
		item, found, err := kv.Item{}, false, unconfirmed
		if err == nil {
			item, found, err = b.store.Get(r.key)
		}
		result := &b.results[r.place]
		switch {
		case err != nil:
			b.fail(r.place, b.readFailed(err))
		case !found:
			b.fail(r.place, keyNotFound(string(r.key), item))
			result.Item = item
		default:
			if p := b.response.advance(len(item.Value), false); p != nil {
				b.fail(r.place, p)
				continue
			}
			space -= jsonLength(item.Value)
			result.Item = item
		}
	}
}

// jsonLength returns the maximum length of a value as JSON text. Control characters can need six
// bytes each (\u0001).
func jsonLength(value []byte) int {
	n := len(value)
	for _, c := range value {
		if c < ' ' {
			n += 5
		}
	}
	return n
}

// report counts and logs the operations like single requests.
func (b *batch) report(ctx context.Context, took time.Duration) {
	for i, operation := range b.operations {
		if !slices.Contains(batchOps, operation.Op) {
			continue // any text, which must not become the name of a metric
		}
		status := http.StatusOK
		if p := b.results[i].problem; p != nil {
			status = p.Status
		}
		b.config.OnRequest(operation.Op, status, took)
		if b.log.Enabled(ctx, slog.LevelDebug) {
			key, _ := operation.Bytes()
			b.log.LogAttrs(ctx, slog.LevelDebug, "operation of a batch", slog.String("operation", operation.Op),
				slog.String("key", string(key)), slog.Int("status", status))
		}
	}
}

// encodeProblems replaces each problem with its text. That takes far longer than to encode another
// result, so it happens only once, and many problems need a turn.
func (b *batch) encodeProblems() {
	if b.failures > fewOperations {
		b.decoders.beginTurn()
		defer b.decoders.endTurn()
	}
	text := newBuffer()
	defer recycle(text)
	for i := range b.results {
		if r := &b.results[i]; r.problem != nil {
			text.Reset()
			_ = encodeJSON(text, wire.BatchResult{Problem: r.problem, AppliedIndex: r.Applied})
			r.problem, r.problemText = nil, text.String()
		}
	}
}

// encode writes the response, which is a [wire.BatchResponse].
func (b *batch) encode(w io.Writer) {
	out := newJSONStream(w)
	defer out.end()
	out.WriteString(`{"results":[`)
	for i, r := range b.results {
		if i > 0 {
			out.WriteByte(',')
		}
		out.flushPart()
		if r.problemText != "" {
			out.WriteString(r.problemText)
			continue
		}
		out.number(`{"revision":`, r.Revision)
		if r.succeeded != nil {
			out.WriteString(`,"succeeded":`)
			out.WriteString(strconv.FormatBool(*r.succeeded))
		}
		out.optional(`,"applied_index":`, r.Applied)
		out.optional(`,"session":`, r.Session)
		if r.Value != nil {
			out.field(`,"value`, r.Value)
		}
		out.WriteByte('}')
	}
	out.WriteString("]}\n")
}
