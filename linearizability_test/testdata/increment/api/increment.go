package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"balsa/api/access"
	"balsa/api/wire"
	"balsa/kv"
)

func (h *handler) handleIncrement(ctx context.Context, w http.ResponseWriter, r *request) error {
	id, err := requestIDOf(r)
	if err != nil {
		return err
	}
	result, err := r.store.Write(ctx, kv.Write{Request: id, Key: []byte(r.key), Update: kv.Increment})
	if err != nil {
		return err
	}
	h.sendRevision(w, result.Revision)
	return nil
}

// incrementInput and incrementOutput describe the request and the response for the OpenAPI document.
type incrementInput struct {
	Key            string `path:"key" doc:"The key; it may contain slashes." example:"counter"`
	IdempotencyKey string `header:"Idempotency-Key" doc:"Makes retries safe. See POST /api/sessions."`
}

type incrementOutput struct {
	Leader string `header:"Balsa-Leader" doc:"The ID of the leader, if another node leads."`
	Body   wire.Revision
}

func (h *handler) registerIncrement(api huma.API) {
	direct[incrementInput, incrementOutput](api, huma.Operation{
		OperationID: "increment",
		Metadata:    needs(access.Write),
		Method:      http.MethodPost,
		Path:        "/api/increment/{key}",
		Tags:        []string{tagBytes},
		Summary:     "Increment a number",
		Description: "Adds 1 to a decimal number. A missing key counts as 0.",
		Responses:   problemResponses(api, writeProblems...),
	}, h.handleIncrement)
}
