package languages_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"testing"

	"balsa/linearizability_test/level"
)

// A socket's timeout limits each call of sendall. With one call, a slow upload would fail while it advances.
func TestPythonUploadsInBlocks(t *testing.T) {
	level.CI(t)
	python(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := io.Copy(io.Discard, r.Body)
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
