package linearizability_test

import (
	"crypto/tls"
	"fmt"
	"strings"
)

// largeForeignKey is a key with a large value.
const largeForeignKey = "foreign-large"

// sendToAPI sends a request to the API.
func sendToAPI(f *foreignProcess) {
	if f.trusted {
		f.sendRequest(f.to.API, &tls.Config{InsecureSkipVerify: true}, secrets.token)
	} else {
		f.sendRequest(f.to.API, nil, "")
	}
}

// sendRequest sends a request, or a part of one, and does not read the response. It uses TLS if
// config is not nil.
func (f *foreignProcess) sendRequest(address string, config *tls.Config, token string) {
	request := func(method, path string, length int, body string) string {
		return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
			method, path, address, token, length, body)
	}
	var data string
	switch f.rng.IntN(5) {
	case 0: // a connection that stays idle between two requests
		data = request("GET", "/healthz", 0, "")
	case 1: // a body that never arrives
		data = request("POST", "/api/write", 6<<20, "{")
	case 2: // large responses that nothing reads
		data = strings.Repeat(request("GET", "/api/kv/"+largeForeignKey, 0, ""), 10)
	case 3: // events that nothing reads
		data = request("GET", "/api/watch", 0, "")
	default:
		data = f.randomRequest(request)
	}
	f.send(address, config, []byte(data))
}

// randomRequest returns a request that may be invalid or incomplete.
func (f *foreignProcess) randomRequest(request func(method, path string, length int, body string) string) string {
	pick := func(from ...string) string { return from[f.rng.IntN(len(from))] }
	method := pick("GET", "GET", "HEAD", "POST", "PUT", "DELETE", "OPTIONS", "PRI", "\x16\x03\x01")
	path := pick("/", "/readyz", "/metrics", "/ui", "/spec", "/api/write", "/api/read/x", "/api/consistent_read/x", "/api/kv/foreign",
		"/api/kv?prefix=", "/api/watch?prefix=", "/api/sessions", "/api/cluster", "/api/view", "/api/backup") +
		pick("", "", "", "?", "&limit=1000", fmt.Sprintf("/%x", f.bytes(100)), string(f.bytes(100)))
	body := pick("", "{}", `{"key":"foreign","value":"x"}`, strings.Repeat("[", 100_000), string(f.bytes(64<<10)))
	length := len(body)
	if f.rng.IntN(4) == 0 {
		length = int(f.number() >> 1)
	}
	data := request(method, path, length, body)
	if f.rng.IntN(4) == 0 {
		data = data[:f.rng.IntN(len(data))]
	}
	return data
}
