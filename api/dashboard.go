package api

import (
	"embed"
	"io/fs"
	"net/http"

	"balsa/raft/view"
)

//go:embed dashboard/index.html dashboard/[a-z]*.js dashboard/[a-z]*.css
var dashboardFiles embed.FS

// dashboardPolicy allows nothing but this node's own files and its API.
const dashboardPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; " +
	"img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// mountDashboard serves the dashboard at /ui: a page that shows the cluster as this node
// sees it, and its keys, locks and services. It uses GET /api/view, /api/kv and /api/watch.
func mountDashboard(routes fileRoutes) {
	files, err := fs.Sub(dashboardFiles, "dashboard")
	if err != nil {
		panic(err) // the folder is embedded
	}
	routes.open("/ui", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", dashboardPolicy)
		http.ServeFileFS(w, r, files, "index.html")
	})
	routes.open("/ui/", func(w http.ResponseWriter, _ *http.Request) {
		// The page's links are relative to /ui. http.Redirect would drop a path that a proxy has put before it.
		w.Header().Set("Location", "../ui")
		w.WriteHeader(http.StatusFound)
	})
	for _, folder := range []fs.FS{files, view.Files} {
		names, _ := fs.Glob(folder, "*.*s") // scripts and style sheets
		for _, name := range names {
			routes.open("/ui/"+name, func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, folder, name) })
		}
	}
}
