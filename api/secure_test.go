package api_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/rpc/certs"
)

// Like CVE-2020-7218: connections without a right must not use up memory, nor keep out clients.
func TestAnonymousConnectionsAreLimited(t *testing.T) {
	node, dir := apitest.NewCertificates(t)
	k := newTokens(t)
	config, now := apitest.ClientConfig(t, dir), time.Now()
	config.Time = func() time.Time { return now } // the certificates are not valid in virtual time
	synctest.Test(t, func(t *testing.T) {
		n := startVirtualSecure(t, api.Config{Access: k.file}, api.Limits{ReadHeaderTimeout: time.Hour}, node.Server)
		get := func(c net.Conn) {
			t.Helper()
			getWithToken(t, c, k.read)
		}
		authenticated := tls.Client(n.connect(), config)
		get(authenticated)
		var silent []*virtualConn
		for range 1000 {
			silent = append(silent, n.connect())
		}
		get(tls.Client(n.connect(), config))
		open := 0
		for _, c := range silent {
			_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
			if _, err := c.Read(make([]byte, 1)); err != io.EOF && err != io.ErrClosedPipe {
				open++
			}
		}
		if open == 0 || open > 200 {
			t.Errorf("%d of 1000 connections without a right are open", open)
		}
		get(authenticated)
	})
}

func getWithToken(t *testing.T, c net.Conn, token string) {
	t.Helper()
	_, err := io.WriteString(c, "GET /api/cluster HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "+token+"\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || response.StatusCode != 200 {
		t.Fatalf("%v, %v", response, err)
	}
	_, _ = io.Copy(io.Discard, response.Body)
}

func TestCertificateProvesClient(t *testing.T) {
	node, dir := apitest.NewCertificates(t)
	k := newTokens(t)
	k.replace(t, "alice read certificate")
	handler := api.New(api.Config{Access: k.file, Cluster: &apitest.Cluster{}, NodeID: 7})
	server := apitest.ListenSecure(t, handler, api.Limits{}, node.Server)
	for name, want := range map[string]int{"alice": 200, "bob": 403, "": 401} {
		files := dir
		if name != "" {
			var err error
			if files, err = certs.CreateClient(dir, name); err != nil {
				t.Fatal(err)
			}
		}
		client := http.Client{Transport: &http.Transport{TLSClientConfig: apitest.ClientConfig(t, files)}}
		response, err := client.Get("https://" + server.Address + "/api/cluster")
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		client.CloseIdleConnections()
		if response.StatusCode != want {
			t.Errorf("%q: %d, want %d", name, response.StatusCode, want)
		}
	}
}

// A stolen CA is useless once the nodes do not trust it anymore, also on connections that are open.
func TestRemovedCAEndsRightsOfClients(t *testing.T) {
	old, dir := apitest.NewCertificates(t)
	changed, _ := apitest.NewCertificates(t)
	k := newTokens(t)
	k.replace(t, "alice read certificate")
	var current atomic.Pointer[certs.Directory]
	current.Store(old)
	handler := api.New(api.Config{Access: k.file, Cluster: &apitest.Cluster{}, NodeID: 7})
	server := apitest.ListenSecure(t, handler, api.Limits{}, func() *tls.Config { return current.Load().Server() })
	files, err := certs.CreateClient(dir, "alice")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", server.Address, apitest.ClientConfig(t, files))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	reader := bufio.NewReader(conn)
	get := func() (status int, body string) {
		t.Helper()
		if _, err := io.WriteString(conn, "GET /api/cluster HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(text)
	}
	if err := old.Reload(); err != nil {
		t.Fatal(err)
	}
	if status, body := get(); status != http.StatusOK {
		t.Errorf("after the same files were read again: %d %s", status, body)
	}
	current.Store(changed)
	if status, body := get(); status != http.StatusUnauthorized || !strings.Contains(body, "another CA") {
		t.Errorf("after the CA was removed: %d %s", status, body)
	}
}
