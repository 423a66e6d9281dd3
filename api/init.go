package api

import (
	"context"
	"net/http"

	"balsa/api/access"
	"balsa/api/wire"

	"github.com/danielgtaylor/huma/v2"
)

type initOutput struct {
	Body wire.InitResult
}

// registerInit adds the endpoint that creates a cluster.
func (h *handler) registerInit(api huma.API) {
	operation := huma.Operation{
		OperationID: "init",
		Metadata:    needs(access.Admin),
		Method:      http.MethodPost,
		Path:        "/api/init",
		Tags:        []string{tagMembers},
		Summary:     "Create a cluster",
		Description: "Creates a cluster from nodes that run without data. Send it once, and not if the nodes should " +
			"have data. It is safe to repeat: it then completes the same cluster, or says that it exists. " +
			"Repeat it after status 503, which means that a node cannot be reached.",
		RequestBody:      &huma.RequestBody{Description: "The first voters.", Required: true},
		SkipValidateBody: true, // decodeChange and the cluster check it
		MaxBodyBytes:     maxChangeBody + 1,
		Responses: problemResponses(api, wire.MalformedRequest, wire.CrossOrigin, wire.RequestTimeout, wire.TooLarge,
			wire.UnsupportedMediaType, wire.InvalidRequest, wire.InvalidChange, wire.NotReady, wire.Stopping),
	}
	huma.Register(api, operation, h.init)
	operation.RequestBody.Content["application/json"].Schema = schemaOf[wire.InitRequest](api)
}

func (h *handler) init(ctx context.Context, in *changeInput) (*initOutput, error) {
	var request wire.InitRequest
	if err := decodeChange(in, &request, `; want {"ids":[1,2,3]}`); err != nil {
		return nil, err
	}
	result, err := h.config.Cluster.Init(ctx, request.IDs)
	if err != nil {
		return nil, h.failed(err)
	}
	return &initOutput{Body: result}, nil
}
