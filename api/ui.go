package api

import (
	"net/http"

	"github.com/swaggest/swgui"
	"github.com/swaggest/swgui/v5emb"
)

// uiAssets are the files of Swagger UI. Each has its own route: a catch-all route would
// respond to every mistyped path.
var uiAssets = []string{
	"swagger-ui.css",
	"swagger-ui-bundle.js",
	"swagger-ui-standalone-preset.js",
	"favicon-16x16.png",
	"favicon-32x32.png",
	"oauth2-redirect.html",
}

// uiPolicy is the Content Security Policy of the page. The page needs an inline script
// to start, inline styles, and data: URLs for its icons. Everything else is forbidden,
// above all requests to other servers.
const uiPolicy = "default-src 'none'; script-src 'self' 'unsafe-inline'; style-src 'self' 'unsafe-inline'; " +
	"img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// beforeRequest is a JavaScript function that stops two requests. If no file is chosen as a value,
// Swagger UI sends an empty body, which would overwrite the key. And it shows a response only once
// it is complete, so it would wait for ever for a stream.
const beforeRequest = `request => {
	const url = new URL(request.url);
	if (request.method === "PUT" && url.pathname.startsWith("/api/kv/") && !request.body)
		throw new Error("the value is empty: enter a text or choose a file. To store an empty value, use curl");
	if (url.pathname === "/api/watch" && !url.searchParams.has("wait"))
		throw new Error("this page cannot show a stream: set wait to a time such as 5s, or run the curl command above");
	return request
}`

// afterResponse is a JavaScript function that labels a proxy's error. The page would otherwise show
// it above the meaning that its status has for a node, such as a missing key.
const afterResponse = `response => {
	if (!response.headers["balsa-node"])
		response.statusText = "this response comes from a proxy, not from a node; a write may still have happened";
	return response
}`

// textFirst is a Swagger UI plugin that makes text the first, and so the preselected, media type of
// a value, because bytes can only be uploaded and downloaded as files. It changes only the page's
// copy of the document: code generators also choose the first type, and need the bytes.
const textFirst = `() => ({statePlugins: {spec: {wrapActions: {updateJsonSpec: update => spec => {
	const {get, put} = spec.paths["/api/kv/{key}"];
	for (const body of [get.responses[200], put.requestBody])
		body.content = {"` + textType + `": body.content["` + textType + `"], ...body.content};
	return update(spec)
}}}}})`

// sendWhatIsShown is a Swagger UI plugin for forms with several media types. Swagger UI keeps one body for all types,
// and still sends it after its field was replaced by an empty one: after a change of the type, or after Cancel. So
// the plugin discards the body when the type changes, and reads it from the form before each request.
const sendWhatIsShown = `() => ({statePlugins: {
	oas3: {wrapActions: {setRequestContentType: (set, system) => ({value, pathMethod}) => {
		const before = system.oas3Selectors.requestContentType(...pathMethod);
		if (before && before !== value)
			system.oas3Actions.setRequestBodyValue({value: undefined, pathMethod});
		return set({value, pathMethod})
	}}},
	spec: {wrapActions: {execute: (execute, system) => request => {
		const {path, method} = request;
		const form = document.querySelector(".opblock-" + method + ":has([data-path='" + path + "'])");
		const body = form.querySelector(".opblock-section-request-body");
		if (body?.querySelector("select").length > 1) {
			const value = body.querySelector("input[type=file]")?.files[0] ?? body.querySelector("textarea")?.value;
			system.oas3Actions.setRequestBodyValue({value, pathMethod: [path, method]})
		}
		return execute(request)
	}}}
}})`

// byLifeCycle is a JavaScript function that sorts each group of operations, so that a key or a
// session is created before it is read, and deleted last.
const byLifeCycle = `(a, b) => {
	const rank = operation => ["post", "put", "get", "delete"].indexOf(operation.get("method"));
	return rank(a) - rank(b)
}`

// mountUI serves Swagger UI at /, from files embedded in the program.
func mountUI(routes fileRoutes) {
	const plugins = "[SwaggerUIBundle.plugins.DownloadUrl, " + textFirst + ", " + sendWhatIsShown + "]"
	ui := v5emb.NewHandlerWithConfig(swgui.Config{
		Title:       "balsa",
		SwaggerJSON: "/spec",
		BasePath:    "/",
		SettingsUI: map[string]string{
			"tryItOutEnabled":          "true", // forms are ready for input
			"displayRequestDuration":   "true",
			"defaultModelsExpandDepth": "0",
			"operationsSorter":         byLifeCycle,
			"plugins":                  plugins,
			"requestInterceptor":       beforeRequest,
			"responseInterceptor":      afterResponse,
			"showMutatedRequest":       "false", // there is none after an error of beforeRequest
		},
	})
	routes.open("/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", uiPolicy)
		ui.ServeHTTP(w, r)
	})
	for _, asset := range uiAssets {
		routes.open("/"+asset, ui.ServeHTTP)
	}
}
