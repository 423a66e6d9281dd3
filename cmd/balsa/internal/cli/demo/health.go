package demo

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// readyInterval is the time between two readiness checks, and progressInterval the time
// between two messages about a node that is not ready yet.
const (
	readyInterval    = 50 * time.Millisecond
	progressInterval = 5 * time.Second
	requestTimeout   = 2 * time.Second
)

// apiClient sends requests to the nodes.
type apiClient struct {
	http.Client
	scheme string
	tls    *tls.Config // nil without --secure
	token  string      // empty without --secure
}

// waitReady waits until every node is ready. It returns false if ctx ends first. It prints notCreated
// if no node belongs to a cluster.
func (c *apiClient) waitReady(ctx context.Context, nodes []*process, out *output, notCreated error) bool {
	lastReport := time.Now()
	for _, p := range nodes {
		for {
			reason := c.notReady(ctx, p.apiAddr)
			if reason == "" {
				break
			}
			if time.Since(lastReport) > progressInterval {
				out.printf("waiting for node %d: %s", p.id, reason)
				found := c.takeCensus(ctx, nodes)
				if advice := found.leftOut(len(nodes)); advice != "" {
					out.printf("%s", advice)
				} else if len(found.members) == 0 && notCreated != nil {
					out.printf("the demo has created no cluster: %v", notCreated)
				}
				lastReport = time.Now()
			}
			select {
			case <-ctx.Done():
				return false
			case <-time.After(readyInterval):
			}
		}
	}
	return true
}

// notReady returns the reason why a node is not ready, or "" if it is ready.
func (c *apiClient) notReady(ctx context.Context, apiAddr string) string {
	var problem struct {
		Detail string `json:"detail"`
	}
	switch status, err := c.getJSON(ctx, apiAddr, "/readyz", &problem); {
	case err != nil:
		return "no response yet"
	case status == http.StatusOK:
		return ""
	case problem.Detail == "":
		return fmt.Sprintf("status %d", status)
	}
	return problem.Detail
}

// getJSON sends a GET request and decodes the response. Check the status: the response may
// be a problem document.
func (c *apiClient) getJSON(ctx context.Context, apiAddr, path string, into any) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.scheme+"://"+apiAddr+path, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	response, err := c.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return response.StatusCode, json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(into)
}

// answers reports whether a process accepts connections at an address.
func answers(addr string) bool {
	conn, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
