package api

import (
	"context"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"

	"github.com/danielgtaylor/huma/v2"
)

const (
	octetStream = "application/octet-stream"
	textType    = "text/plain"
	plainText   = textType + "; charset=utf-8"
)

type getInput struct {
	Key string `path:"key" doc:"The key; any bytes, percent-encoded. It may contain slashes." example:"hello"`
	Recency
	IfMatch     string `header:"If-Match" doc:"Respond with 412 unless the key has one of these revisions, with or without quotes."`
	IfNoneMatch string `header:"If-None-Match" doc:"Respond with 304 and no value if the key still has one of these revisions, with or without quotes."`
}

type getOutput struct {
	ETag         string `header:"ETag" doc:"The revision of the key in quotes."`
	AppliedIndex uint64 `header:"Balsa-Applied-Index" doc:"The last log entry that the value reflects."`
	Session      uint64 `header:"Balsa-Session" doc:"The session that the key belongs to, if there is one."`
	Leader       string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body         func(huma.Context)
}

type putInput struct {
	Key            string `path:"key" doc:"The key; any bytes, percent-encoded. It may contain slashes." example:"hello"`
	IfMatch        string `header:"If-Match" doc:"Write only if the key has one of these revisions, with or without quotes: \"12\". With *: only if it exists."`
	IfNoneMatch    string `header:"If-None-Match" doc:"With *: write only if the key does not exist. With revisions: only if it has none of them."`
	IdempotencyKey string `header:"Idempotency-Key" doc:"Makes retries safe. The numbers of the session and of the request: 12-3 is request 3 of session 12. See POST /api/sessions."`
	Session        uint64 `query:"session" doc:"The session to which the key belongs from now on. The key is deleted when that session ends. See POST /api/sessions." minimum:"1" example:"12"`
	TTL            string `query:"ttl" doc:"Delete the key after this time, from 2s to 720h (30 days). To keep it for longer, write it again, or renew the session whose number is the revision of the key." minLength:"1" example:"30s"`
	RawBody        []byte `contentType:"application/octet-stream"`
}

type deleteInput struct {
	Key            string `path:"key" doc:"The key; any bytes, percent-encoded. It may contain slashes." example:"hello"`
	IfMatch        string `header:"If-Match" doc:"Delete only if the key has one of these revisions, with or without quotes: \"12\"."`
	IdempotencyKey string `header:"Idempotency-Key" doc:"Makes retries safe. The numbers of the session and of the request: 12-3 is request 3 of session 12. See POST /api/sessions."`
}

type putOutput struct {
	ETag   string `header:"ETag" doc:"The new revision in quotes."`
	Leader string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body   wire.Revision
}

type deleteOutput struct {
	Leader string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body   wire.Revision
}

// writeProblems are the problem types of any write of a key. It is clipped, so that append copies it.
var writeProblems = slices.Clip(append([]string{wire.MalformedRequest, wire.CrossOrigin, wire.RequestTimeout,
	wire.PreconditionFailed, wire.TooLarge, wire.InvalidRequest, wire.Busy, wire.UnsupportedCommand, wire.NoLeader,
	wire.NotAMember, wire.Stopping, wire.OutcomeUnknown}, sessionProblems...))

// registerRaw adds the endpoints for raw bytes, which support compare-and-set.
func (h *handler) registerRaw(api huma.API) {
	value := map[string]*huma.MediaType{
		octetStream: {Schema: &huma.Schema{Type: huma.TypeString, Format: "binary", Description: "Any bytes."}},
		textType:    {Schema: &huma.Schema{Type: huma.TypeString, Description: "Text in UTF-8."}, Example: "world"},
	}

	// huma does not validate the parameters of these operations: the store checks the
	// key, and the handlers check the rest.
	get := huma.Operation{
		OperationID: "get",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/kv/{key}",
		Tags:        []string{tagBytes},
		Summary:     "Get a value",
		Description: "Returns the bytes of a value, and the revision of the key as ETag. Supports HEAD, too. " +
			"If Accept names text/plain and the value is valid UTF-8, that is its Content-Type.",
		SkipValidateParams: true,
		Responses: problemResponses(api, wire.KeyNotFound, wire.PreconditionFailed, wire.TooLarge, wire.InvalidRequest,
			wire.Busy, wire.NoQuorum, wire.NotAMember, wire.NotReady, wire.RevisionNotReached, wire.RevisionLost, wire.Stopping),
	}
	get.Responses["200"] = &huma.Response{Description: "The value, as it was written.", Content: value}
	get.Responses["304"] = &huma.Response{Description: "The key still has one of the revisions in If-None-Match."}
	direct[getInput, getOutput](api, get, h.get)

	put := huma.Operation{
		OperationID: "put",
		Metadata:    needs(access.Write),
		Method:      http.MethodPut,
		Path:        "/api/kv/{key}",
		Tags:        []string{tagBytes},
		Summary:     "Put a value",
		Description: "Stores the body as the value of the key, whatever its Content-Type. An empty body is an empty value. A Content-Encoding is rejected. " +
			"With If-Match or If-None-Match, the request is a compare-and-set: it fails with 412 if the key does not have the expected revision.\n\n" +
			"With `session` or `ttl`, the key expires. A later write without them removes the `ttl`, " +
			"but leaves the key with its session.",
		RequestBody:        &huma.RequestBody{Description: "The value."},
		MaxBodyBytes:       h.config.maxRawBody() + 1,
		SkipValidateParams: true,
		Responses:          problemResponses(api, append(writeProblems, wire.UnsupportedMediaType)...),
	}
	direct[putInput, putOutput](api, put, h.put)
	put.RequestBody.Required = false // huma marks every raw body as required
	put.RequestBody.Content = value

	direct[deleteInput, deleteOutput](api, huma.Operation{
		OperationID:        "delete",
		Metadata:           needs(access.Write),
		Method:             http.MethodDelete,
		Path:               "/api/kv/{key}",
		Tags:               []string{tagBytes},
		Summary:            "Delete a key",
		Description:        "Deletes a key. Fails with 404 if it does not exist, and with 412 if it does not have the revision in If-Match.",
		SkipValidateParams: true,
		Responses:          problemResponses(api, append(writeProblems, wire.KeyNotFound)...),
	}, h.delete)
}

func (h *handler) get(ctx context.Context, w http.ResponseWriter, r *request) error {
	item, found, err := lookUp(ctx, r)
	if err != nil {
		return h.readFailed(err)
	}
	if !found {
		return keyNotFound(r.key, item)
	}
	if tags := fieldValue(r.Request, "If-Match"); tags != "" && !matchesAny(tags, item.Revision, strong) {
		p := newProblem(wire.PreconditionFailed, "the key has none of the revisions in If-Match")
		p.Revision = &item.Revision
		return p
	}
	w.Header().Set("ETag", etag(item.Revision))
	w.Header().Add("Vary", "Accept")
	w.Header().Set(wire.HeaderAppliedIndex, strconv.FormatUint(item.Applied, 10))
	if item.Session != 0 {
		w.Header().Set(wire.HeaderSession, strconv.FormatUint(item.Session, 10))
	}
	h.setLeader(w)
	if tags := fieldValue(r.Request, "If-None-Match"); tags != "" && matchesAny(tags, item.Revision, weak) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	contentType := octetStream
	if namesText(fieldValue(r.Request, "Accept")) && utf8.Valid(item.Value) {
		contentType = plainText // browsers show it, and do not offer it as a file
	}
	w.Header().Set("Content-Type", contentType)
	// Without it, a proxy that speaks HTTP/1.0, as nginx does by default, takes a broken
	// connection for the end of the value.
	w.Header().Set("Content-Length", strconv.Itoa(len(item.Value)))
	h.respond(w, len(item.Value), func(w io.Writer) { _, _ = w.Write(item.Value) })
	return nil
}

// namesText reports whether an Accept header names text/plain, with a weight other than 0.
func namesText(accept string) bool {
	for mediaRange := range strings.SplitSeq(accept, ",") {
		name, _, _ := strings.Cut(mediaRange, ";")
		if strings.EqualFold(strings.TrimSpace(name), textType) {
			_, parameters, _ := mime.ParseMediaType(mediaRange)
			weight, err := strconv.ParseFloat(parameters["q"], 64)
			return err != nil || weight > 0
		}
	}
	return false
}

func (h *handler) put(ctx context.Context, w http.ResponseWriter, r *request) error {
	required, err := writePrecondition(r.Header.Get("If-Match"), r.Header.Get("If-None-Match"))
	if err != nil {
		return err
	}
	write := kv.Write{Key: []byte(r.key), Value: r.body}
	if write.Request, err = requestIDOf(r); err != nil {
		return err
	}
	if write.Session, write.Lifetime, err = expiryOf(r); err != nil {
		return err
	}
	result, err := h.writeIf(ctx, r.store, required, write)
	if err != nil {
		return err
	}
	w.Header().Set("ETag", etag(result.Revision))
	h.sendRevision(w, result.Revision)
	return nil
}

// expiryOf parses the parameter session or ttl, if there is one. Each occurs at most once, and is not empty.
func expiryOf(r *request) (session uint64, lifetime time.Duration, err error) {
	if r.URL.RawQuery == "" {
		return 0, 0, nil
	}
	query := r.URL.Query()
	number, ttl := query.Get("session"), query.Get("ttl")
	if number != "" && ttl != "" {
		return 0, 0, newProblem(wire.InvalidRequest, "send session or ttl, not both: a key with a ttl has a session of its own")
	}
	if ttl != "" {
		lifetime, err = parseTTL(ttl)
	} else if session, _ = strconv.ParseUint(number, 10, 64); session == 0 {
		err = newProblem(wire.InvalidRequest, "session must be the number of a session, not "+quoteShort(number)+"; open one that has a ttl with POST /api/sessions")
	}
	return session, lifetime, err
}

func (h *handler) delete(ctx context.Context, w http.ResponseWriter, r *request) error {
	required, err := writePrecondition(r.Header.Get("If-Match"), "")
	if err != nil {
		return err
	}
	write := kv.Write{Key: []byte(r.key), Delete: true}
	if write.Request, err = requestIDOf(r); err != nil {
		return err
	}
	result, err := h.writeIf(ctx, r.store, required, write)
	if err != nil {
		return err
	}
	if !result.Existed {
		return newProblem(wire.KeyNotFound, "key "+quoteShort(r.key)+" does not exist")
	}
	h.sendRevision(w, result.Revision)
	return nil
}

// sendRevision sends a [wire.Revision]. Like [writeWriteResult], it avoids package json.
func (h *handler) sendRevision(w http.ResponseWriter, revision uint64) {
	h.setLeader(w)
	w.Header()["Content-Type"] = jsonType
	out := newJSONStream(w)
	defer out.end()
	out.number(`{"revision":`, revision)
	out.WriteString("}\n")
}
