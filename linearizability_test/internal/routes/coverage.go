package routes

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/go-chi/chi/v5"

	"balsa/api/wire"
	"balsa/kv/history"
)

// Coverage compares the routes that a node serves with those that the clients use. A route has the form
// "GET /api/kv". Each query parameter counts as another route, "GET /api/kv?limit", because it may select a different operation.
type Coverage struct {
	// Unchecked are the routes that the clients do not use, and that are not among the [Exceptions].
	Unchecked []string
	// Stale are the exceptions for routes that do not exist, or that the clients do use.
	Stale []string
	// Broken has an error for each entry of [All] or [Updates] that checks nothing, or gets a wrong response. The
	// other two lists omit its route and that route's parameters, because it is not known which ones it would use.
	Broken []error
}

// FindCoverage sends each entry of [All] and [Updates] to a healthy node, and observes where the requests go.
// The router must have the same routes as the node. It reveals those that the OpenAPI document omits.
func FindCoverage(ctx context.Context, n Node, router chi.Routes) (c Coverage, err error) {
	routes, err := served(ctx, n, router)
	if err != nil {
		return c, err
	}
	var used, broken []string
	try := func(name string, send func(Node) error) {
		o := &observer{next: n.Transport, router: router}
		observed := n
		observed.Transport = o
		if err := send(observed); err != nil {
			c.Broken = append(c.Broken, fmt.Errorf("%q does not succeed: %w", name, err))
		} else if !o.hasUsed(name) {
			c.Broken = append(c.Broken, fmt.Errorf("%q does not use the route in its name, but %q", name, o.used))
		} else {
			used = append(used, o.used...)
			return
		}
		broken = append(broken, o.routeIn(name))
	}
	for _, route := range All {
		for _, kind := range route.kinds {
			try(route.Name, func(observed Node) error { return route.try(ctx, n, observed, kind) })
		}
	}
	for _, u := range NewClients(history.NewRecorder(), func(Node, error) {}).updaters {
		u.prefix = rand.Text()
		try(u.Name, func(observed Node) error { return u.try(ctx, n, observed) })
	}
	c.Unchecked, c.Stale = withoutExceptions(slices.DeleteFunc(routes, func(route string) bool {
		path, _, isParameter := strings.Cut(route, "?")
		return slices.Contains(used, route) || isParameter && !slices.Contains(used, path)
	}))
	isBroken := func(route string) bool {
		path, _, _ := strings.Cut(route, "?")
		return slices.Contains(broken, path)
	}
	c.Unchecked = slices.DeleteFunc(c.Unchecked, isBroken)
	c.Stale = slices.DeleteFunc(c.Stale, isBroken)
	return c, nil
}

// try returns an error if the route gets a wrong response, or records no success. So that each parameter has an effect,
// it sends operations for a missing key, for an outdated and for the current revision, and reads of similar keys. Only
// the route's own requests go to the observed node.
func (r Route) try(ctx context.Context, n, observed Node, kind history.Kind) error {
	var impossible error
	failure := fmt.Errorf("it records no %s with the outcome %q", kind, history.OK)
	recorder := history.NewRecorder()
	cs := NewClients(recorder, func(_ Node, err error) {
		if failure = err; impossible == nil && errors.Is(err, ErrImpossible) {
			impossible = err
		}
	})
	succeeded := false
	send := func(key history.Text, expected uint64) {
		in := history.Input{Kind: kind, Key: key}
		if (call{Input: in}).compares() {
			in.Expected = expected
		}
		if kind != history.CompareAndDelete || expected != 0 {
			succeeded = cs.Do(ctx, observed, r, in).Outcome == history.OK || succeeded
		}
	}
	put := func(key history.Text) uint64 {
		in := history.Input{Kind: history.Put, Key: key, Value: "v"}
		return cs.Do(ctx, n, Route{Name: "PUT /api/kv/{key}", send: writeBytes}, in).Revision
	}

	job := history.Text(rand.Text()[:8] + "/job")
	key := job + "1"
	send(key, 0)
	outdated := put(key)
	current := put(key)
	if !slices.Contains(writes, kind) {
		similar := []history.Text{job + "10", job + "11", job + "12", job + "2"}
		for _, other := range similar {
			put(other)
		}
		for _, other := range similar {
			send(other, 0)
		}
	}
	send(key, outdated)
	send(key, current)
	cs.Do(ctx, n, Route{Name: "GET /api/kv/{key}", send: readBytes}, history.Input{Kind: history.Get, Key: key})

	if impossible != nil {
		return impossible
	}
	if contradiction, found := history.Check(ctx, recorder.History(), 0).Contradiction(time.Minute); found {
		return fmt.Errorf("even with a single client, a response is wrong:\n%s", contradiction.Describe(nil))
	}
	if !succeeded {
		return failure
	}
	return nil
}

// try is like [Route.try]. It also checks the effect, because a wrong entry is easier to understand without faults
// and concurrent requests.
func (u *updater) try(ctx context.Context, n, observed Node) error {
	c := u.nextCall(observed)
	if u.TakesSessions {
		opened, err := Call[wire.Session](ctx, n, Request{Method: http.MethodPost, Path: "/api/sessions"})
		if err != nil {
			return err
		}
		c.idempotencyKey = fmt.Sprint(opened.Session, "-1")
	}
	if err := errors.Join(u.put(ctx, u.nextCall(n)), u.update(ctx, c)); err != nil { // the update may need an existing key
		return err
	}
	if _, err := u.read(ctx, u.nextCall(n)); err != nil {
		return err
	}
	if contradiction, found := history.Check(ctx, u.history(), 0).Contradiction(time.Minute); found {
		return fmt.Errorf("even with a single client, it does not do what Steps, Result and TakesSessions describe:\n%s", contradiction.Describe(nil))
	}
	return nil
}

// served returns the routes in the node's OpenAPI document and those of the router.
func served(ctx context.Context, n Node, router chi.Routes) ([]string, error) {
	type operation struct{ Parameters []struct{ Name, In string } }
	type document struct {
		Paths map[string]map[string]operation
	}
	spec, err := Call[document](ctx, n, Request{Path: "/spec"})
	if err != nil {
		return nil, fmt.Errorf("GET /spec: %w", err)
	}
	routes := map[string]bool{}
	for path, operations := range spec.Paths {
		for method, op := range operations {
			routes[routeName(method, path)] = true
			for _, p := range op.Parameters {
				if p.In == "query" {
					routes[routeName(method, path)+"?"+p.Name] = true
				}
			}
		}
	}
	err = chi.Walk(router, func(method, pattern string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
		routes[routeName(method, pattern)] = true
		return nil
	})
	return slices.Sorted(maps.Keys(routes)), err
}

// routeName undoes the API's translation of {key} into chi's wildcard.
func routeName(method, pattern string) string {
	return strings.ToUpper(method) + " " + strings.Replace(pattern, "*", "{key}", 1)
}

// withoutExceptions returns the routes that no exception matches, and the exceptions that match no route.
func withoutExceptions(routes []string) (rest, stale []string) {
	for _, exception := range slices.Concat(slices.Collect(maps.Values(Exceptions))...) {
		prefix, isPrefix := strings.CutSuffix(exception, "*")
		before := len(routes)
		routes = slices.DeleteFunc(routes, func(r string) bool { return r == exception || isPrefix && strings.HasPrefix(r, prefix) })
		if len(routes) == before {
			stale = append(stale, exception)
		}
	}
	slices.Sort(stale)
	return routes, stale
}

// observer records the routes of the requests that pass through it.
type observer struct {
	next   http.RoundTripper
	router chi.Routes
	used   []string
}

func (o *observer) RoundTrip(r *http.Request) (*http.Response, error) {
	route := o.find(r.Method, r.URL.Path)
	o.used = append(o.used, route)
	for parameter := range r.URL.Query() {
		o.used = append(o.used, route+"?"+parameter)
	}
	return o.next.RoundTrip(r)
}

func (o *observer) find(method, path string) string {
	if method == http.MethodHead { // as in the API's middleware
		method = http.MethodGet
	}
	return routeName(method, o.router.Find(chi.NewRouteContext(), method, path))
}

// routeIn returns the route with which an entry's name begins. It lacks the method if the name does.
func (o *observer) routeIn(name string) string {
	words := strings.FieldsFunc(name, func(r rune) bool { return r == ' ' || r == '?' })
	switch {
	case strings.HasPrefix(name, "/"):
		return words[0]
	case len(words) < 2:
		return name
	}
	return o.find(words[0], words[1])
}

// hasUsed reports whether a request went to the method and path with which an entry's name begins.
func (o *observer) hasUsed(name string) bool {
	named := o.routeIn(name)
	return slices.ContainsFunc(o.used, func(route string) bool {
		return route == named || strings.HasSuffix(route, " "+named)
	})
}
