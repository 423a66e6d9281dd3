package api

import (
	"context"
	"log/slog"
	"net/http"

	"balsa/api/access"
	"balsa/api/wire"

	"github.com/danielgtaylor/huma/v2"
)

const metricsPath = "/metrics"

// HealthPaths are the paths for the programs that watch a node. They respond even if clients
// use all connections, and at any host name: they do not reveal or change keys.
var HealthPaths = []string{"/healthz", "/readyz", metricsPath}

type clusterOutput struct {
	Body wire.ClusterStatus
}

type viewOutput struct {
	Body wire.Overview
}

type healthOutput struct {
	Body wire.Health
}

type logLevelInput struct {
	Level string `path:"level" enum:"debug,info,warn,error" doc:"The new minimum level." example:"info"`
}

// registerCluster adds the endpoints that report the state of the node and its cluster.
func (h *handler) registerCluster(api huma.API) {
	huma.Register(api, huma.Operation{
		OperationID: "cluster",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/cluster",
		Tags:        []string{tagCluster},
		Summary:     "Show the cluster status",
		Description: "The state of the cluster as this node sees it, from Raft and gossip. Works on every node, even without a leader.",
		Responses:   problemResponses(api, wire.InvalidRequest, wire.Stopping),
	}, h.cluster)
	huma.Register(api, huma.Operation{
		OperationID: "view",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/view",
		Tags:        []string{tagCluster},
		Summary:     "Do writes work, and what should an operator do?",
		Description: "An overview of the whole cluster: a heading, the reason, and advice, followed by the data of all nodes. Every node can answer, even without a leader or a majority: it asks the others, at most once a second and for at most one second. " +
			"It reports that writes work only if the leader passes /readyz, and checks that for a few seconds at most.",
		Responses: problemResponses(api, wire.InvalidRequest, wire.Stopping),
	}, h.view)
	huma.Register(api, huma.Operation{
		OperationID: "healthz",
		Metadata:    needs(access.None),
		Method:      http.MethodGet,
		Path:        "/healthz",
		Tags:        []string{tagCluster},
		Summary:     "Is the process alive?",
		Description: "For supervisors that restart a process that does not respond. The status does not depend on the cluster.",
		Responses:   problemResponses(api),
	}, h.healthz)
	huma.Register(api, huma.Operation{
		OperationID: "readyz",
		Metadata:    needs(access.None),
		Method:      http.MethodGet,
		Path:        "/readyz",
		Tags:        []string{tagCluster},
		Summary:     "Is this node ready for requests?",
		Description: "For load balancers. Responds with 503 unless the node can serve linearizable reads, and while it recovers log entries that its disk has lost.",
		Responses:   problemResponses(api, wire.NotReady),
	}, h.readyz)
	huma.Register(api, huma.Operation{
		OperationID: "set-log-level",
		Metadata:    needs(access.Admin),
		Method:      http.MethodPut,
		Path:        "/api/log-level/{level}",
		Tags:        []string{tagCluster},
		Summary:     "Change what this node logs",
		Description: "Sets the minimum level of the messages in the log of this node, until it restarts. `debug` includes every request and every Raft message.",
		Responses:   problemResponses(api, wire.InvalidRequest, wire.CrossOrigin),
	}, h.setLogLevel)
}

func (h *handler) cluster(ctx context.Context, _ *struct{}) (*clusterOutput, error) {
	status, err := h.status(ctx)
	if err != nil {
		return nil, err
	}
	return &clusterOutput{Body: status}, nil
}

// view is not subject to Config.RequestTimeout, which may be shorter than the time to ask
// nodes that do not respond.
func (h *handler) view(ctx context.Context, _ *struct{}) (*viewOutput, error) {
	overview, err := h.config.Cluster.View(ctx)
	if err != nil {
		return nil, h.readFailed(err)
	}
	return &viewOutput{Body: overview}, nil
}

// status returns the cluster status without nil lists. Its error is a problem.
func (h *handler) status(ctx context.Context) (wire.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, h.config.RequestTimeout)
	defer cancel()
	status, err := h.config.Cluster.Status(ctx)
	if err != nil {
		return status, h.readFailed(err)
	}
	status.Voters = emptyIfNil(status.Voters)
	status.Learners = emptyIfNil(status.Learners)
	status.Members = emptyIfNil(status.Members)
	if c := status.Change; c != nil {
		status.Change = &wire.PendingChange{
			Joint: c.Joint, Committed: c.Committed, OldVoters: emptyIfNil(c.OldVoters), NewVoters: emptyIfNil(c.NewVoters),
		}
	}
	return status, nil
}

// emptyIfNil replaces nil, which JSON would encode as null, by an empty list.
func emptyIfNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func (h *handler) healthz(context.Context, *struct{}) (*healthOutput, error) {
	return &healthOutput{Body: wire.Health{Status: "ok", NodeID: h.config.NodeID}}, nil
}

func (h *handler) readyz(ctx context.Context, _ *struct{}) (*healthOutput, error) {
	ctx, cancel := context.WithTimeout(ctx, h.config.RequestTimeout)
	defer cancel()
	if err := h.config.Cluster.Ready(ctx); err != nil {
		return nil, newProblem(wire.NotReady, err.Error())
	}
	return &healthOutput{Body: wire.Health{Status: "ready", NodeID: h.config.NodeID}}, nil
}

func (h *handler) setLogLevel(_ context.Context, in *logLevelInput) (*struct{}, error) {
	var level slog.Level
	_ = level.UnmarshalText([]byte(in.Level)) // huma has rejected all other texts
	current := h.config.LogLevel
	current.Set(min(current.Level(), level)) // so that the log contains the change, whichever level is lower
	h.log.Info("a client sets the log level", "level", in.Level)
	current.Set(level)
	return nil, nil
}
