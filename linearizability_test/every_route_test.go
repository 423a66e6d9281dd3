package linearizability_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"balsa/api"
	"balsa/cmd/balsa/balsatest"
	"balsa/linearizability_test/internal/routes"
)

// A pass says nothing about a route that the clients never use. Such a route may be correct, so it fails this
// test only if TEST_LEVEL is set.
func TestEveryRouteIsChecked(t *testing.T) {
	transport := new(http.Transport)
	defer transport.CloseIdleConnections()
	n := routes.Node{ID: 1, URL: "http://" + balsatest.Start(t, 1).Addresses()[0], Transport: transport}
	router := api.New(api.Config{Metrics: http.NotFoundHandler()}).(chi.Routes)
	coverage, err := routes.FindCoverage(t.Context(), n, router)
	// On a busy machine, a request can time out, or arrive before the node has raised its state version.
	for began := time.Now(); len(coverage.Broken) > 0 && time.Since(began) < 20*time.Second; {
		time.Sleep(time.Second)
		coverage, err = routes.FindCoverage(t.Context(), n, router)
	}
	if err != nil {
		t.Fatal(err)
	}
	const folder = "linearizability_test/internal/routes"
	for _, err := range coverage.Broken {
		t.Errorf("%v\nCorrect its handler, or its entry in %s.", err, folder)
	}
	report := t.Logf
	if isMaintainer() {
		report = t.Errorf
	}
	for _, route := range coverage.Unchecked {
		report(`NOT CHECKED: no client uses %s; add it to Updates, All or Exceptions in %s, as "Have it checked" in CONTRIBUTING.md explains`, route, folder)
	}
	for _, route := range coverage.Stale {
		report("%s is checked or no longer exists; remove it from %s/exceptions.go", route, folder)
	}
}
