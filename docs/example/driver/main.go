// Driver connects balsa-check torture to the counter: see docs/use/embedding.md. Its arguments are the
// HTTP addresses of the nodes.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

type request struct{ Kind, Key, Value string }

type answer struct {
	Outcome string `json:"outcome"`
	Found   bool   `json:"found,omitempty"`
	Value   string `json:"value,omitempty"`
	Node    string `json:"node,omitempty"`
}

var client = http.Client{Timeout: time.Second}

func main() {
	nodes := os.Args[1:]
	if len(nodes) == 0 {
		log.Fatal("usage: driver ADDRESS...")
	}
	number, _ := strconv.Atoi(os.Getenv("BALSA_CLIENT"))
	node := nodes[number%len(nodes)]
	for in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout); in.More(); {
		var r request
		if err := in.Decode(&r); err != nil {
			log.Fatal(err)
		}
		a := send(node, r)
		a.Node = node
		if err := out.Encode(a); err != nil {
			log.Fatal(err)
		}
	}
}

func send(node string, r request) answer {
	address := "http://" + node + "/" + url.PathEscape(r.Key)
	switch r.Kind {
	case "get":
		if value, err := body(client.Get(address)); err == nil {
			return answer{Outcome: "ok", Found: true, Value: value}
		}
		return answer{Outcome: "failed"} // a read has no effect
	case "add":
		_, err := body(client.PostForm(address, url.Values{"add": {r.Value}}))
		switch {
		case err == nil:
			return answer{Outcome: "ok"}
		case errors.Is(err, syscall.ECONNREFUSED):
			return answer{Outcome: "failed"}
		}
		return answer{Outcome: "unknown"}
	}
	return answer{Outcome: "unsupported"}
}

// body returns the text of a successful response.
func body(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(string(text))
	}
	return strings.TrimSpace(string(text)), err
}
