package api

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"

	"github.com/danielgtaylor/huma/v2"
)

// sessionProblems are the additional problem types of a write of keys, which may be in a session.
var sessionProblems = []string{wire.StaleRequest, wire.SessionNotFound, wire.IdempotencyKeyReused, wire.InsufficientStorage}

type sessionOutput struct {
	Leader string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body   wire.Session
}

type openInput struct {
	RawBody []byte `contentType:"application/json"`
}

type sessionInfoOutput struct {
	Body wire.SessionInfo
}

type sessionInput struct {
	// Log entry 1 never opens a session, so the example cannot close another client's session.
	ID uint64 `path:"id" minimum:"1" doc:"The number of the session. Replace the example with the number from POST /api/sessions." example:"1"`
}

// registerSessions adds the endpoints that open and close sessions.
func (h *handler) registerSessions(api huma.API) {
	problems := func() map[string]*huma.Response {
		return problemResponses(api, wire.CrossOrigin, wire.InvalidRequest, wire.Busy, wire.UnsupportedCommand, wire.NoLeader,
			wire.NotAMember, wire.Stopping, wire.OutcomeUnknown)
	}
	open := huma.Operation{
		OperationID: "open-session",
		Metadata:    needs(access.Write),
		Method:      http.MethodPost,
		Path:        "/api/sessions",
		Tags:        []string{tagSessions},
		Summary:     "Open a session",
		Description: "A session makes retries of writes safe: if no response arrives, repeat the request, to any node, and it takes effect only once. " +
			"Number the requests from 1, and send each with the header `Idempotency-Key: <session>-<number>`. " +
			"Send one at a time: start the next request when you have a response to the last one, or no longer need it. " +
			"For concurrent writes, open several sessions.\n\n" +
			"A session expires after an hour without requests, or earlier if 100,000 other sessions were used more recently. " +
			"At most 10,000 can be unused since they were opened; a new one then replaces the oldest of those.\n\n" +
			"With a `ttl`, keys can belong to the session: write them with `PUT /api/kv/{key}?session=<session>`. " +
			"The session ends, and its keys are deleted, when it has not been used for that long. " +
			"Its requests count as use, and so does `PUT /api/sessions/{id}`; send that every third of the `ttl`. " +
			"The time counts from when you *sent* the last successful one. The cluster ends the session about 3 seconds later than that, or more after a change of the leader, but never earlier. " +
			"One session can own all keys of a process, and there can be 200,000 sessions with a `ttl`.",
		RequestBody:      &huma.RequestBody{Description: "The lifetime. The body may be missing."},
		SkipValidateBody: true, // decodeStrict checks more than a schema can
		MaxBodyBytes:     1 << 10,
		Responses: problemResponses(api, wire.MalformedRequest, wire.CrossOrigin, wire.RequestTimeout, wire.TooLarge, wire.UnsupportedMediaType,
			wire.InvalidRequest, wire.Busy, wire.UnsupportedCommand, wire.NoLeader, wire.NotAMember, wire.Stopping, wire.OutcomeUnknown, wire.InsufficientStorage),
	}
	direct[openInput, sessionOutput](api, open, h.openSession)
	open.RequestBody.Required = false // huma marks every raw body as required
	open.RequestBody.Content["application/json"].Schema = schemaOf[wire.SessionRequest](api)
	huma.Register(api, huma.Operation{
		OperationID: "renew-session",
		Metadata:    needs(access.Write),
		Method:      http.MethodPut,
		Path:        "/api/sessions/{id}",
		Tags:        []string{tagSessions},
		Summary:     "Renew a session",
		Description: "Counts as use of the session, so that it does not expire. It is safe to repeat this request. " +
			"After 410, the keys of the session are deleted, or will be in a moment.",
		Responses: problemResponses(api, wire.CrossOrigin, wire.InvalidRequest, wire.SessionNotFound, wire.Busy, wire.UnsupportedCommand, wire.NoLeader,
			wire.NotAMember, wire.Stopping, wire.OutcomeUnknown),
	}, withStore(h, h.renewSession))
	huma.Register(api, huma.Operation{
		OperationID: "get-session",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/sessions/{id}",
		Tags:        []string{tagSessions},
		Summary:     "Get a session",
		Description: "Returns the lifetime of a session, the time that is left, and the number of its keys. This does not count as use.",
		Responses:   problemResponses(api, wire.InvalidRequest, wire.SessionNotFound, wire.Busy, wire.NoQuorum, wire.NotAMember, wire.NotReady, wire.Stopping),
	}, withStore(h, h.getSession))
	huma.Register(api, huma.Operation{
		OperationID: "close-session",
		Metadata:    needs(access.Write),
		Method:      http.MethodDelete,
		Path:        "/api/sessions/{id}",
		Tags:        []string{tagSessions},
		Summary:     "Close a session",
		Description: "Closes a session, if it exists, and deletes the keys that belong to it. Later requests of the session are rejected, including retries.",
		Responses:   problems(),
	}, withStore(h, h.closeSession))
}

func (h *handler) openSession(ctx context.Context, w http.ResponseWriter, r *request) error {
	var asked wire.SessionRequest
	if len(r.body) > 0 {
		if contentType := r.Header.Get("Content-Type"); !acceptsAsJSON(contentType) {
			return newProblem(wire.UnsupportedMediaType, "the body must be JSON, not "+quoteShort(contentType))
		}
		if err := decodeStrict(r.body, &asked, `; want {"ttl":"10s"}, or no body`); err != nil {
			return err
		}
	}
	var opened wire.Session
	var err error
	if asked.TTL == "" {
		opened.Session, err = r.store.OpenSession(ctx)
	} else {
		var lifetime time.Duration
		if lifetime, err = parseTTL(asked.TTL); err == nil {
			opened.TTL = formatTTL(lifetime)
			opened.Session, err = r.store.OpenExpiringSession(ctx, lifetime)
		}
	}
	if err != nil {
		return err
	}
	h.sendJSON(w, opened)
	return nil
}

// parseTTL parses the lifetime of a session or a key. The store checks its limits.
func parseTTL(text string) (time.Duration, error) {
	ttl, err := time.ParseDuration(text)
	if err != nil || ttl == 0 {
		return 0, newProblem(wire.InvalidRequest, fmt.Sprintf("invalid ttl %s: want a time from 2s to 720h, such as 30s", quoteShort(text)))
	}
	return ttl, nil
}

// formatTTL returns a lifetime as people write it: 10m, not 10m0s.
func formatTTL(ttl time.Duration) string {
	text := ttl.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func (h *handler) renewSession(ctx context.Context, store Store, in *sessionInput) (*sessionOutput, error) {
	if err := store.RenewSession(ctx, in.ID); err != nil {
		return nil, h.failed(err)
	}
	return &sessionOutput{Leader: h.otherLeader(), Body: wire.Session{Session: in.ID}}, nil
}

func (h *handler) getSession(ctx context.Context, store Store, in *sessionInput) (*sessionInfoOutput, error) {
	info, err := store.Session(ctx, in.ID)
	if err != nil {
		return nil, h.readFailed(err)
	}
	return &sessionInfoOutput{Body: wire.SessionInfo{
		Session: in.ID, TTL: formatTTL(info.Lifetime), Remaining: formatTTL(info.Remaining), Keys: info.Keys,
	}}, nil
}

func (h *handler) closeSession(ctx context.Context, store Store, in *sessionInput) (*sessionOutput, error) {
	if err := store.CloseSession(ctx, in.ID); err != nil {
		return nil, h.failed(err)
	}
	return &sessionOutput{Leader: h.otherLeader(), Body: wire.Session{Session: in.ID}}, nil
}

// requestIDOf returns the request of a session that r is, or the zero value.
func requestIDOf(r *request) (kv.RequestID, error) {
	idempotencyKey := r.Header.Get(wire.HeaderIdempotencyKey)
	if idempotencyKey == "" {
		return kv.RequestID{}, nil
	}
	request, ok := parseRequestID(idempotencyKey)
	if !ok {
		return request, newProblem(wire.MalformedRequest, fmt.Sprintf(
			`Idempotency-Key must be a session number and a request number, such as 12-3; got %s; open a session with POST /api/sessions`,
			quoteShort(idempotencyKey)))
	}
	return request, nil
}

// parseRequestID parses an Idempotency-Key. It accepts only the canonical form, with or without
// quotes, so "12-03" is invalid.
func parseRequestID(text string) (kv.RequestID, bool) {
	first, second, _ := strings.Cut(unquote(strings.TrimSpace(text)), "-")
	session, sessionOK := parseCanonical(first)
	serial, serialOK := parseCanonical(second)
	return kv.RequestID{Session: session, Serial: serial}, sessionOK && serialOK && session > 0 && serial > 0
}
