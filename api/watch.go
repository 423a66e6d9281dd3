package api

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"balsa/api/access"
	"balsa/api/internal/httpserver"
	"balsa/api/wire"
	"balsa/kv/changes"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humachi"
)

const (
	// maxSelected is the number of keys and prefixes that one watch can have.
	maxSelected = 100
	// selectedSize is the memory for each of them in addition to its text.
	selectedSize = 100
	// longestWait is the highest value of the parameter wait.
	longestWait = 10 * time.Minute
)

type watchInput struct {
	Prefix      []string         `query:"prefix,explode" doc:"Watch the keys that begin with this; any bytes, percent-encoded. It can be given several times."`
	Key         []string         `query:"key,explode" doc:"Watch this key. It can be given several times, also together with prefix. Without both, all keys are watched." minLength:"1"`
	After       optional[uint64] `query:"after" doc:"Return the changes after this revision. Omit it to begin at the current state of the node. 0 works only while the node still has every change since the cluster was created." example:"0"`
	Wait        optional[string] `query:"wait" doc:"Return one JSON document as soon as there is a change, or after this time, instead of a stream of events. At most 10m." minLength:"1" example:"5s"`
	Cluster     string           `query:"cluster" doc:"The cluster that after belongs to, from the header Balsa-Cluster of a response. The nodes of other clusters refuse the watch." minLength:"1"`
	LastEventID string           `header:"Last-Event-ID" hidden:"true"` // only an EventSource sends more than a number
}

// optional is a parameter whose absence differs from its zero value.
type optional[T any] struct {
	value T
	isSet bool
}

// Schema implements huma.SchemaProvider.
func (o optional[T]) Schema(r huma.Registry) *huma.Schema {
	return huma.SchemaFromType(r, reflect.TypeFor[T]())
}

// Receiver implements huma.ParamWrapper.
func (o *optional[T]) Receiver() reflect.Value { return reflect.ValueOf(&o.value).Elem() }

// OnParamSet implements huma.ParamReactor.
func (o *optional[T]) OnParamSet(isSet bool, _ any) { o.isSet = isSet }

// registerWatch adds the endpoint that reports changes.
func (h *handler) registerWatch(api huma.API) {
	watch := huma.Operation{
		OperationID: "watch",
		Metadata:    needs(access.Read),
		Method:      http.MethodGet,
		Path:        "/api/watch",
		Tags:        []string{tagBytes},
		Summary:     "Watch keys",
		Description: "Reports every change of the selected keys, in the order of the revisions. The response is a stream of server-sent events; " +
			"with `wait`, it is one JSON document (long polling).\n\n" +
			"Every event contains all changes of one revision, which is also its `id`. Events with the name `mark` have no changes. " +
			"They are sent when the stream begins and every two seconds, after a leader has confirmed that this node is up to date. " +
			"An event with the name `end` contains the problem that ends the watch. " +
			"A node that gets no confirmation within three seconds ends the watch, also with `wait`: continue on another node.\n\n" +
			"To continue after a broken connection, on any node, watch after the last revision that you have received, and name its `cluster`: no change is lost or repeated. " +
			"If the node no longer has these changes, it responds with 410. Try the other nodes, then read the keys again.\n\n" +
			"An `EventSource` gives up after any status but 200. So it gets the problem of a valid request as the event `end`, " +
			"and so does every request with `Last-Event-ID` and `Accept: text/event-stream`. " +
			"Only an `EventSource`, which also sends `Cache-Control: no-cache` and `Pragma: no-cache`, " +
			"gets events with the name `id`, which a page can ignore. They set the ID that the browser " +
			"sends back when it reconnects: `REVISION@CLUSTER`, or after 410 and 421 an ID that closes it.",
		Parameters: []*huma.Param{{Name: "Last-Event-ID", In: "header", Schema: optional[uint64]{}.Schema(api.OpenAPI().Components.Schemas),
			Description: "The same as after, which it overrides. Browsers send it when they reconnect."}},
		Responses: problemResponses(api, wire.InvalidRequest, wire.Compacted, wire.OtherCluster, wire.Busy, wire.NoQuorum, wire.NotAMember, wire.NotReady, wire.RevisionNotReached, wire.Stopping),
	}
	watch.Responses["200"] = &huma.Response{Description: "The changes.", Content: map[string]*huma.MediaType{
		eventStream:        {Schema: &huma.Schema{Type: huma.TypeString, Description: "Events. The data of an event is a JSON document like that for `wait`."}},
		"application/json": {Schema: schemaOf[wire.Changes](api)},
	}}
	huma.Register(api, watch, h.watch)
}

const eventStream = "text/event-stream"

func (h *handler) watch(_ context.Context, in *watchInput) (*huma.StreamResponse, error) {
	selection, err := in.selection()
	if err != nil {
		return nil, err
	}
	wait, err := in.wait()
	if err != nil {
		return nil, err
	}
	if err := in.resume(); err != nil {
		return nil, err
	}
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		r, w := humachi.Unwrap(ctx)
		response := &watchResponse{handler: h, selection: selection, r: r, w: w, connection: http.NewResponseController(w)}
		response.eventSource = isEventSource(r)
		afterRouting(w, func() { response.serve(in, wait) })
	}}, nil
}

// serve sends the response, unless there are too many watches.
func (response *watchResponse) serve(in *watchInput, wait time.Duration) {
	conn, limit := httpserver.ConnectionOf(response.r), response.config.MaxWatches
	weight := int64(min(watchWeight(conn.HeaderMemory(), response.selection), limit))
	defer response.watches.Add(-weight)
	if response.watches.Add(weight) > int64(limit) {
		response.refuse(in, newProblem(wire.Busy, "too many watches on this node; use another one, or watch several prefixes in one request"))
		return
	}
	conn.ReleaseHeader()
	if err := response.open(in); err != nil {
		response.refuse(in, err)
		return
	}
	defer response.watcher.Close()
	if in.Wait.isSet {
		response.poll(wait)
	} else {
		response.stream()
	}
}

// watchWeight returns how many ordinary watches a watch counts as. A watch keeps its header and its selection
// in memory for as long as the client likes, so each full OrdinaryHeader of that memory counts as one more watch.
func watchWeight(header int, selection changes.Selection) int {
	size := header
	for _, key := range slices.Concat(selection.Keys, selection.Prefixes) {
		size += selectedSize + 2*len(key) // here and in the history
	}
	return 1 + size/httpserver.OrdinaryHeader
}

// open waits until this node is up to date, and has reached the revision that the client has seen.
// A node that is not up to date can still report the changes that it has after that revision.
func (response *watchResponse) open(in *watchInput) (err error) {
	if in.Cluster != "" {
		if p := response.checkCluster(in.Cluster); p != nil {
			return p
		}
	}
	if response.store, err = response.storeFor(response.r.Context()); err != nil {
		return err
	}
	response.confirm(0)
	after := in.After.value
	if applied := response.store.Applied(); response.behind != nil && (!in.After.isSet || after >= applied) {
		return response.behind
	} else if !in.After.isSet {
		after = applied
	}
	ctx, cancel := context.WithTimeout(response.r.Context(), response.config.RequestTimeout)
	defer cancel()
	response.watcher, err = response.store.Watch(ctx, after, response.selection)
	return err
}

// resume replaces the parameters after and cluster with those in Last-Event-ID.
func (in *watchInput) resume() error {
	if in.LastEventID == "" {
		return nil
	}
	revision, cluster, hasCluster := strings.Cut(in.LastEventID, "@")
	after, err := strconv.ParseUint(revision, 10, 64)
	if err != nil || hasCluster && cluster == "" {
		return newProblem(wire.InvalidRequest, "invalid Last-Event-ID "+quoteShort(in.LastEventID)+": want the ID of an event")
	}
	in.After = optional[uint64]{after, true}
	if hasCluster {
		in.Cluster = cluster
	}
	return nil
}

func (in *watchInput) selection() (changes.Selection, error) {
	s := changes.Selection{Keys: in.Key, Prefixes: in.Prefix}
	switch n := len(s.Keys) + len(s.Prefixes); {
	case n == 0:
		s.Prefixes = []string{""}
	case n > maxSelected:
		return s, newProblem(wire.InvalidRequest, fmt.Sprintf("%d keys and prefixes are too many: want at most %d", n, maxSelected))
	}
	return s, nil
}

func (in *watchInput) wait() (time.Duration, error) {
	if !in.Wait.isSet {
		return 0, nil
	}
	wait, err := time.ParseDuration(in.Wait.value)
	if err != nil || wait < 0 || wait > longestWait {
		return 0, newProblem(wire.InvalidRequest, fmt.Sprintf("invalid wait %s: want a time from 0s to 10m, such as 30s", quoteShort(in.Wait.value)))
	}
	return wait, nil
}
