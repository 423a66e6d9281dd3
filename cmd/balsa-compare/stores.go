package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"balsa/cmd/balsa-compare/internal/server"
)

// store is a connection to a cluster. Reads are linearizable.
type store interface {
	put(ctx context.Context, key, value string) error
	get(ctx context.Context, key string) (string, error)
}

// openStores returns a store for each of n concurrent clients.
func (c *contestant) openStores(o options, n int) (stores []store, err error) {
	if c.load.goClient {
		// As both documentations recommend, the whole program shares one Go client.
		shared := 1
		if c.load.far {
			shared = n // balsa's client would combine the writes, and hide how the leader sends them
		} else if c.system == etcd {
			shared = o.etcdClients
			if c.load.withoutBatches {
				shared = 8 // without batches, balsa's client opens many connections, but an etcd client has only one
			}
		}
		for range shared {
			db, err := c.openDatabase()
			if err != nil {
				return nil, err
			}
			stores = append(stores, db)
		}
		return slices.Repeat(stores, n/shared+1)[:n], nil
	}
	for range n {
		conn, err := net.Dial("tcp", c.API[c.leader])
		if err != nil {
			return nil, err
		}
		c.cleanUps = append(c.cleanUps, func() { conn.Close() })
		stores = append(stores, &httpStore{conn, bufio.NewReader(conn)})
	}
	return stores, nil
}

// httpStore sends requests over one connection, one at a time. It needs less CPU time than an
// http.Client, and so leaves more to the servers on the same cores.
type httpStore struct {
	conn   net.Conn
	reader *bufio.Reader
}

func (s *httpStore) put(_ context.Context, key, value string) error {
	body, err := json.Marshal(server.KeyValue{Key: key, Value: value})
	if err != nil {
		return err
	}
	_, err = s.send("POST /api/write HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		s.conn.RemoteAddr(), len(body), body)
	return err
}

func (s *httpStore) get(_ context.Context, key string) (string, error) {
	body, err := s.send("GET /api/consistent_read/%s HTTP/1.1\r\nHost: %s\r\n\r\n", key, s.conn.RemoteAddr())
	if err != nil {
		return "", err
	}
	var item server.KeyValue
	err = json.Unmarshal(body, &item)
	return item.Value, err
}

func (s *httpStore) send(format string, args ...any) ([]byte, error) {
	s.conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := fmt.Fprintf(s.conn, format, args...); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(s.reader, nil)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, err
}
