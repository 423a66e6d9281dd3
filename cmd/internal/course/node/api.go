package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"balsa/api/wire"
	"balsa/cmd/internal/course/problem"
)

// The API is the part of balsa's that balsa get, put and delete need.

const (
	keyPath  = "/api/kv/"
	maxValue = 1 << 20
	// requestTimeout leaves time for an election.
	requestTimeout = 4 * electionTimeout
)

var operations = map[string]string{http.MethodGet: opGet, http.MethodPut: opPut, http.MethodDelete: opDelete}

// apiHandler has no [http.ServeMux], which would redirect a key that contains // or /../.
func (n *node) apiHandler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), timeoutOf(r))
		defer cancel()
		w.Header().Set(wire.HeaderNode, fmt.Sprint(uint64(n.cfg.ID)))
		w.Header().Set("Cache-Control", "no-store")
		if r.URL.Path == StatusPath {
			n.serveStatus(ctx, w)
			return
		}
		c, invalid := parseCommand(w, r)
		result := result{Problem: invalid}
		switch {
		case invalid != nil:
		case !n.cfg.Store || c.Op == opGet:
			result = n.execute(ctx, c)
		case c.Expected != nil:
			result = failure(wire.MalformedRequest, "your store has no conditional writes: leave out If-Match and If-None-Match")
		default:
			result = n.executeOnce(ctx, c)
		}
		switch {
		case result.Problem != nil:
			respond(w, result.Problem.Status, wire.ProblemContentType, result.Problem)
		case c.Op == opGet:
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Header().Set("ETag", fmt.Sprintf(`"%d"`, result.Revision))
			w.Header().Set(wire.HeaderAppliedIndex, fmt.Sprint(uint64(result.Applied)))
			_, _ = w.Write(result.Value) // the client may have gone
		default:
			respond(w, http.StatusOK, "application/json", wire.Revision{Revision: result.Revision})
		}
	})
}

func timeoutOf(r *http.Request) time.Duration {
	if milliseconds, err := strconv.ParseUint(r.Header.Get(wire.HeaderTimeout), 10, 32); err == nil {
		return min(requestTimeout, time.Duration(milliseconds)*time.Millisecond)
	}
	return requestTimeout
}

func parseCommand(w http.ResponseWriter, r *http.Request) (c command, _ *wire.Problem) {
	key, isKey := strings.CutPrefix(r.URL.Path, keyPath)
	c.Op, c.Key = operations[r.Method], []byte(key)
	if !isKey || key == "" || c.Op == "" || r.URL.RawQuery != "" || r.Header.Get(wire.HeaderIdempotencyKey) != "" {
		return c, problem.New(wire.EndpointNotFound,
			"a node of the course has only GET, PUT and DELETE on "+keyPath+"KEY, without options: use balsa get, put or delete; the terminal of balsa exercise run shows the nodes")
	}
	if tag := r.Header.Get("If-Match"); tag != "" {
		revision, err := strconv.ParseUint(strings.Trim(tag, `"`), 10, 64)
		if err != nil {
			return c, problem.New(wire.MalformedRequest, `If-Match must be a revision, such as "12"`)
		}
		c.Expected = &revision
	} else if r.Header.Get("If-None-Match") == "*" {
		c.Expected = new(uint64)
	}
	var err error
	if c.Value, err = io.ReadAll(http.MaxBytesReader(w, r.Body, maxValue)); err != nil {
		return c, problem.New(wire.TooLarge, "the value is incomplete, or longer than 1 MiB")
	}
	return c, nil
}

func respond(w http.ResponseWriter, status int, contentType string, body any) {
	w.Header().Set("Content-Type", contentType)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may have gone
}
