package api

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"uuid"

	"balsa/api/access"
	"balsa/api/wire"

	"github.com/danielgtaylor/huma/v2"
)

type membersOutput struct {
	Body wire.Membership
}

// changeInput has the raw body, because [decodeStrict] parses it.
type changeInput struct {
	ContentType string `header:"Content-Type" hidden:"true"`
	RawBody     []byte `contentType:"application/json"`
}

type removeInput struct {
	// ID has no example: any number may be a real member, which one click in Swagger UI would remove.
	ID uint64 `path:"id" minimum:"1" doc:"The ID of the member, from GET /api/members."`
}

type setOutput struct {
	Status int
	Body   wire.MemberResult
}

type removeOutput struct {
	Body wire.MemberResult
}

type transferOutput struct {
	Body wire.TransferResult
}

// maxChangeBody is the longest body that these endpoints read. A valid one needs less
// than a tenth of it.
const maxChangeBody = 4 << 10

// registerMembers adds the endpoints for membership changes and leadership transfer.
func (h *handler) registerMembers(api huma.API) {
	h.registerInit(api)
	huma.Register(api, huma.Operation{
		OperationID: "members",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/members",
		Tags:        []string{tagMembers},
		Summary:     "List the members and pending changes",
		Description: "The membership part of `/api/cluster`. Ask the leader: only it knows how far each member has caught up, and which changes it is about to make.",
		Responses:   problemResponses(api, wire.InvalidRequest, wire.Stopping),
	}, h.members)

	problems := func(more ...string) map[string]*huma.Response {
		return problemResponses(api, append(more, wire.MalformedRequest, wire.CrossOrigin, wire.MemberNotFound, wire.RequestTimeout, wire.ChangeInProgress,
			wire.InvalidRequest, wire.InvalidChange, wire.Busy, wire.NoLeader, wire.NotAMember, wire.Stopping, wire.OutcomeUnknown)...)
	}
	set := huma.Operation{
		OperationID: "set-member",
		Metadata:    needs(access.Admin),
		Method:      http.MethodPost,
		Path:        "/api/members",
		Tags:        []string{tagMembers},
		Summary:     "Add a node, promote or demote a member",
		Description: "Adds a new node as a learner, promotes a learner to voter, or demotes a voter. A demoted node stays a learner until it is promoted by a request. Gossip must see a new node alive, unless the request contains its address and data directory. " +
			"Responds with 200 when the change is committed, or with 202 if the node must catch up before it can vote: the message describes the next step.",
		RequestBody:      &huma.RequestBody{Description: "The node, and its role.", Required: true},
		SkipValidateBody: true, // decodeMember checks more than a schema can
		MaxBodyBytes:     maxChangeBody + 1,
		Responses: problems(wire.ConfigurationChanged, wire.NotCaughtUp, wire.WouldLoseQuorum,
			wire.TooLarge, wire.UnsupportedMediaType),
	}
	result := map[string]*huma.MediaType{"application/json": {Schema: schemaOf[wire.MemberResult](api)}}
	set.Responses["200"] = &huma.Response{Description: "The change is committed.", Content: result}
	set.Responses["202"] = &huma.Response{Description: "In progress: the node must catch up before it can vote.", Content: result}
	huma.Register(api, set, h.setMember)
	set.RequestBody.Content["application/json"].Schema = schemaOf[wire.MemberRequest](api)

	huma.Register(api, huma.Operation{
		OperationID: "remove-member",
		Metadata:    needs(access.Admin),
		Method:      http.MethodDelete,
		Path:        "/api/members/{id}",
		Tags:        []string{tagMembers},
		Summary:     "Remove a member",
		Description: "Removes a member permanently: the node cannot rejoin with its current data directory. " +
			"A leader transfers leadership first. A node that removes itself then exits.",
		Responses: problems(wire.ConfigurationChanged, wire.WouldLoseQuorum, wire.TransferFailed),
	}, h.removeMember)

	transfer := huma.Operation{
		OperationID:      "transfer",
		Metadata:         needs(access.Admin),
		Method:           http.MethodPost,
		Path:             "/api/leader",
		Tags:             []string{tagMembers},
		Summary:          "Transfer leadership",
		Description:      "Makes another voter the leader: the node in `to`, or the most up-to-date voter if `to` is omitted. Writes pause for about two message delays.",
		RequestBody:      &huma.RequestBody{Description: `The new leader, such as {"to":2}.`},
		SkipValidateBody: true, // decodeTransfer does this
		MaxBodyBytes:     maxChangeBody + 1,
		Responses:        problems(wire.NotCaughtUp, wire.TransferFailed, wire.TooLarge, wire.UnsupportedMediaType),
	}
	huma.Register(api, transfer, h.transfer)
	transfer.RequestBody.Required = false // huma marks every raw body as required
	transfer.RequestBody.Content["application/json"].Schema = schemaOf[wire.TransferRequest](api)
}

func (h *handler) members(ctx context.Context, _ *struct{}) (*membersOutput, error) {
	s, err := h.status(ctx)
	if err != nil {
		return nil, err
	}
	return &membersOutput{Body: wire.Membership{
		NodeID: s.NodeID, LeaderID: s.LeaderID, Voters: s.Voters, Learners: s.Learners,
		ConfigurationIndex: s.ConfigurationIndex, Change: s.Change, TransferTo: s.TransferTo, Members: s.Members,
	}}, nil
}

func (h *handler) setMember(ctx context.Context, in *changeInput) (*setOutput, error) {
	request, err := decodeMember(in)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, h.config.RequestTimeout)
	defer cancel()
	result, err := h.config.Cluster.SetMember(ctx, request)
	if err != nil {
		return nil, h.failed(err)
	}
	out := &setOutput{Status: http.StatusOK, Body: result}
	if !result.Done {
		out.Status = http.StatusAccepted
	}
	return out, nil
}

func (h *handler) removeMember(ctx context.Context, in *removeInput) (*removeOutput, error) {
	ctx, cancel := context.WithTimeout(ctx, h.config.RequestTimeout)
	defer cancel()
	result, err := h.config.Cluster.RemoveMember(ctx, in.ID)
	if err != nil {
		return nil, h.failed(err)
	}
	return &removeOutput{Body: result}, nil
}

func (h *handler) transfer(ctx context.Context, in *changeInput) (*transferOutput, error) {
	request, err := decodeTransfer(in)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, h.config.RequestTimeout)
	defer cancel()
	leader, err := h.config.Cluster.TransferLeadership(ctx, request.To)
	if err != nil {
		return nil, h.failed(err)
	}
	return &transferOutput{Body: wire.TransferResult{LeaderID: leader}}, nil
}

const wantMember = `; want {"id":4,"voter":true}`

// decodeMember parses the body of POST /api/members.
func decodeMember(in *changeInput) (wire.MemberRequest, error) {
	var request wire.MemberRequest
	if err := decodeChange(in, &request, wantMember); err != nil {
		return request, err
	}
	if request.ID == 0 {
		return request, newProblem(wire.InvalidRequest, `"id" is missing or 0`+wantMember)
	}
	if a := request.RPCAddr; a != "" && !isAddress(a) {
		return request, newProblem(wire.InvalidRequest, fmt.Sprintf(`"rpc_addr" is %s; want host:port`, quoteShort(a)))
	}
	id := request.InstanceID
	// The spec allows only the form with dashes, but Parse accepts others, too.
	if parsed, err := uuid.Parse(id); id != "" && (err != nil || !strings.EqualFold(id, parsed.String())) {
		return request, newProblem(wire.InvalidRequest, fmt.Sprintf(
			`"instance_id" is %s; want the UUID in "instance_id" of the new node at its own /api/cluster`, quoteShort(id)))
	}
	return request, nil
}

// decodeTransfer parses the body of POST /api/leader, which may be empty.
func decodeTransfer(in *changeInput) (wire.TransferRequest, error) {
	var request wire.TransferRequest
	if len(in.RawBody) == 0 {
		return request, nil
	}
	return request, decodeChange(in, &request, `; want {"to":2}, or {} for the most up-to-date voter`)
}

func decodeChange(in *changeInput, v any, want string) error {
	if !acceptsAsJSON(in.ContentType) {
		return newProblem(wire.UnsupportedMediaType, "the body must be JSON, not "+quoteShort(in.ContentType))
	}
	return decodeStrict(in.RawBody, v, want)
}

// maxAddress is the maximum length of a node address, in bytes.
const maxAddress = 256

func isAddress(text string) bool {
	host, port, err := net.SplitHostPort(text)
	if err != nil || host == "" || len(text) > maxAddress {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}
