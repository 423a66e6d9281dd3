package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"balsa/api/access"
	"balsa/api/wire"

	"github.com/go-chi/chi/v5"
)

// New returns the handler for all endpoints of the API. It is safe for concurrent use
// and needs no Close. Run it with [Serve], which limits what clients can consume;
// without these limits, expose it only to trusted clients.
func New(config Config) http.Handler {
	h := newHandler(config)
	router := chi.NewRouter()
	router.Use(func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { h.serve(next, w, r) })
	})
	router.NotFound(func(w http.ResponseWriter, r *http.Request) {
		writeProblem(w, newProblem(wire.EndpointNotFound, "no endpoint at "+quoteShort(r.URL.Path)+"; see /spec for all of them"))
	})
	router.MethodNotAllowed(func(w http.ResponseWriter, r *http.Request) {
		allowed := allowedMethods(router, r)
		w.Header().Set("Allow", allowed)
		writeProblem(w, newProblem(wire.MethodNotAllowed, quoteShort(r.URL.Path)+" supports "+allowed+", not "+quoteShort(r.Method)))
	})

	routes := routes{router, config.Access}
	api := newOpenAPI(adapter{routes, h}, h.config.Version)
	h.registerText(api)
	h.registerRaw(api)
	h.registerList(api)
	h.registerBatch(api)
	h.registerTxn(api)
	h.registerWatch(api)
	h.registerSessions(api)
	h.registerMembers(api)
	h.registerCluster(api)
	h.registerBackup(api)

	if config.Metrics != nil {
		routes.handle(http.MethodGet, metricsPath, access.Read, config.Metrics.ServeHTTP)
	}
	mountDocument(routes, api)
	mountProblems(routes)
	mountUI(newFileRoutes(routes))
	mountDashboard(newFileRoutes(routes))
	return router
}

// handler is the state that the HTTP handlers share.
type handler struct {
	config Config
	log    *slog.Logger
	nodeID []string // the value of the header Balsa-Node
	// hosts and origins are the allowed ones.
	hosts, origins map[string]bool
	crossOrigin    http.CrossOriginProtection

	memory memory
	// waiterMemory is the reserve for lists of the waiters for a lock.
	waiterMemory memory
	decoders     decoders
	// watches is the total weight of the open watches.
	watches       atomic.Int64
	confirmations confirmations
	catchUp       catchUp
	// watchReads holds a token for each watch that is reading changes.
	watchReads chan struct{}
}

func newHandler(config Config) *handler {
	config = config.withDefaults()
	return &handler{
		config:        config,
		log:           config.Logger,
		nodeID:        []string{strconv.FormatUint(config.NodeID, 10)},
		hosts:         config.allowedHosts(),
		origins:       config.allowedOrigins(),
		memory:        memory{limit: config.MaxBodyMemory},
		waiterMemory:  memory{limit: reservedForWaiters},
		decoders:      newDecoders(),
		confirmations: confirmations{turn: make(chan struct{}, 1)},
		catchUp:       catchUp{turn: make(chan struct{}, 1)},
		watchReads:    make(chan struct{}, maxWatchReads),
	}
}

// allowedMethods lists the methods that the path of r supports.
func allowedMethods(router chi.Routes, r *http.Request) string {
	path := cmp.Or(r.URL.RawPath, r.URL.Path)
	var methods []string
	for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete} {
		if router.Match(chi.NewRouteContext(), method, path) {
			methods = append(methods, method)
		}
	}
	if slices.Contains(methods, http.MethodGet) {
		methods = append(methods, http.MethodHead)
	}
	return strings.Join(methods, ", ")
}

// withStore adapts a function that needs the store to a huma handler, and adds the
// request timeout. It gets the store for each request, because this node may join a
// cluster while it serves.
func withStore[I, O any](h *handler, handle func(context.Context, Store, *I) (*O, error)) func(context.Context, *I) (*O, error) {
	return func(ctx context.Context, in *I) (*O, error) {
		store, err := h.storeFor(ctx)
		if err != nil {
			return nil, h.failed(err)
		}
		ctx, cancel := context.WithTimeout(ctx, h.config.RequestTimeout)
		defer cancel()
		return handle(ctx, store, in)
	}
}

// leader returns the ID of the leader that this node knows, or 0.
func (h *handler) leader() uint64 {
	if h.config.Leader == nil {
		return 0
	}
	return h.config.Leader()
}

// otherLeader returns the value of the Balsa-Leader header. It is "" if this node leads, or
// knows no leader.
func (h *handler) otherLeader() string {
	id := h.leader()
	if id == 0 || id == h.config.NodeID {
		return ""
	}
	return strconv.FormatUint(id, 10)
}

// setLeader sets the Balsa-Leader header, if another node leads.
func (h *handler) setLeader(w http.ResponseWriter) {
	if leader := h.otherLeader(); leader != "" {
		w.Header()[wire.HeaderLeader] = []string{leader}
	}
}
