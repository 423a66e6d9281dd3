package languages_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
)

// In Python, a socket's timeout applies to a whole call of sendall. If the client sent the body in one call, a slow
// upload would time out even though it is making progress.
func TestPythonUploadsInBlocks(t *testing.T) {
	level.CI(t)
	python(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := io.Copy(io.Discard, r.Body)
		w.Header().Set(wire.HeaderNode, "1")
		fmt.Fprint(w, size)
	}))
	defer server.Close()
	t.Setenv("NODES", server.URL)
	output(t, exec.Command("python3", "-B", "-c", `
import client, socket
sendall, sizes = socket.socket.sendall, []
socket.socket.sendall = lambda self, data: sizes.append(len(data)) or sendall(self, data)
received = client.send(client.Request(client.NODES[0], bytes(1_000_000)))
assert received == 1_000_000 and max(sizes) <= 65_536, (received, max(sizes))
`))
}
