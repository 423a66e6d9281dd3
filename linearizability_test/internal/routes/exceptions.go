package routes

// Exceptions lists the routes and query parameters that neither [All] nor [Updates] sends, by reason. A final *
// stands for any rest of the path.
var Exceptions = map[string][]string{
	"simulation/sample.go checks that every node knows which sessions are open": {
		"POST /api/sessions", "GET /api/sessions/{id}", "PUT /api/sessions/{id}", "DELETE /api/sessions/{id}",
	},
	"simulation/sample.go checks that a backup has reached every acknowledged revision": {"GET /api/backup"},
	"watch.go compares the events with the acknowledged writes":                         {"GET /api/watch?prefix"},
	"simulation/scenario_batch.go sends these with every condition, and simulation/expiry.go checks expiry": {
		"PUT /api/kv/{key}?session", "PUT /api/kv/{key}?ttl",
	},
	"this only adds the keys' sessions to a list, and the model has no sessions": {"GET /api/kv?sessions"},
	"this only makes the nodes of other clusters refuse the request":             {"GET /api/watch?cluster"},
	"these are for stale lists, which are not linearizable": {
		"GET /api/kv?consistency", "GET /api/kv?min_revision",
	},
	"these describe or manage nodes, and neither read nor write a key": {
		"GET /api/cluster", "GET /api/view", "GET /healthz", "GET /readyz", "GET /metrics", "PUT /api/log-level/{level}",
		"GET /api/members", "POST /api/members", "DELETE /api/members/{id}", "POST /api/leader",
		"POST /api/init",
	},
	"these are static pages and files": {
		"GET /", "GET /swagger-ui*", "GET /favicon-*", "GET /oauth2-redirect.html", "GET /spec", "GET /spec.json", "GET /spec.yaml",
		"GET /problems", "GET /problems/{name}", "GET /ui", "GET /ui/*",
	},
}
