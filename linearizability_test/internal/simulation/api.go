package simulation

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"balsa/api"
	"balsa/api/wire"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// newAPI returns the HTTP handler of a process.
func (p *process) newAPI(logger *slog.Logger) http.Handler {
	return api.New(api.Config{
		NodeID: uint64(p.id), Logger: logger,
		Store:   func() (api.Store, error) { return p.w.bugs.store(p.store), nil },
		Leader:  func() uint64 { return uint64(p.node.Leader()) },
		Cluster: statusOf{p: p},
	})
}

// statusOf is the part of an api.Cluster that a handler for keys might consult.
type statusOf struct {
	api.Cluster
	p *process
}

func (s statusOf) Status(ctx context.Context) (wire.ClusterStatus, error) {
	status, err := s.p.node.Status(ctx)
	return wire.ClusterStatus{
		NodeID: uint64(s.p.id), Role: status.Role.String(), Term: uint64(status.CurrentTerm), LeaderID: uint64(status.Leader),
		CommitIndex: uint64(status.CommitIndex), AppliedIndex: uint64(status.LastApplied), LastIndex: uint64(status.LastIndex),
	}, err
}

func (p *process) endpoint() routes.Node {
	return routes.Node{ID: uint64(p.id), URL: "http://localhost", Transport: p}
}

// RoundTrip passes a request to the handler, without a connection.
func (p *process) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	defer func() {
		if failure := recover(); failure == http.ErrAbortHandler {
			err = errBroken
		} else if failure != nil {
			panic(failure)
		}
	}()
	response := recordedResponse{httptest.NewRecorder()}
	response.Code = 0
	p.api().ServeHTTP(response, r)
	if p.stopped.Load() || response.Code == 0 && r.Context().Err() != nil { // a handler may abandon a request that has ended
		return nil, errBroken
	}
	return response.Result(), nil
}

// recordedResponse accepts a deadline, without which the API sends no backup.
type recordedResponse struct{ *httptest.ResponseRecorder }

func (recordedResponse) SetWriteDeadline(time.Time) error { return nil }

// send performs one operation, and reports whether it was answered.
func (w *world) send(p *process, route routes.Route, in history.Input) bool {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	op := w.api.Begin(route, in, "")
	defer op.End()
	return op.Send(ctx, p.endpoint())
}

// problemsOfFaults are the problems with which a correct server may answer the clients' requests.
var problemsOfFaults = []string{
	wire.OutcomeUnknown, wire.NoLeader, wire.NoQuorum, wire.Busy, wire.Stopping, wire.NotReady, wire.RevisionNotReached,
}

// checkError reports an error that no fault explains.
func (w *world) checkError(n routes.Node, err error) {
	problem, isProblem := errors.AsType[*wire.Problem](err)
	switch {
	case errors.Is(err, routes.ErrImpossible):
		w.violation("n%d: %v", n.ID, err)
	case !isProblem:
	case slices.Contains(problemsOfFaults, problem.Type):
	case routes.IsProblem(err, wire.Internal) && n.Transport.(*process).diskFailure.Load() != nil:
	default:
		w.violation("n%d returned an error that no fault explains: %v", n.ID, err)
	}
}
