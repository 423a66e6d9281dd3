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

	"balsa/api/client"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// store is a connection to a cluster. Reads are linearizable.
type store interface {
	put(ctx context.Context, key, value string) error
	get(ctx context.Context, key string) (string, error)
}

// openStores returns a store for each of n concurrent clients, and a function that closes them.
func openStores(o options, cl *cluster, goClient bool, n int) (stores []store, closeAll func(), err error) {
	// As both documentations recommend, the whole program shares one Go client. balsa's finds
	// the leader itself.
	if goClient && cl.system == "balsa" {
		c, err := client.New(client.Config{Addresses: cl.API[:]})
		return slices.Repeat([]store{balsaStore{c}}, n), c.Close, err
	}
	if goClient {
		return openEtcd(cl.API[cl.leader], o.etcdClients, n)
	}
	closeAll = func() {
		for _, s := range stores {
			s.(*httpStore).conn.Close()
		}
	}
	for range n {
		conn, err := net.Dial("tcp", cl.API[cl.leader])
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		stores = append(stores, &httpStore{conn, bufio.NewReader(conn)})
	}
	return stores, closeAll, nil
}

// openEtcd opens some of etcd's Go clients, and distributes them to n concurrent clients.
func openEtcd(address string, clients, n int) (stores []store, closeAll func(), err error) {
	var opened []store
	closeAll = func() {
		for _, s := range opened {
			s.(etcdStore).client.Close()
		}
	}
	for range clients {
		c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}})
		if err != nil {
			closeAll()
			return nil, nil, err
		}
		opened = append(opened, etcdStore{c})
	}
	return slices.Repeat(opened, n/clients+1)[:n], closeAll, nil
}

type balsaStore struct{ client *client.Client }

func (s balsaStore) put(ctx context.Context, key, value string) error {
	_, err := s.client.Put(ctx, []byte(key), []byte(value))
	return err
}

func (s balsaStore) get(ctx context.Context, key string) (string, error) {
	item, err := s.client.Get(ctx, []byte(key))
	return string(item.Value), err
}

type etcdStore struct{ client *clientv3.Client }

func (s etcdStore) put(ctx context.Context, key, value string) error {
	_, err := s.client.Put(ctx, key, value)
	return err
}

func (s etcdStore) get(ctx context.Context, key string) (string, error) {
	response, err := s.client.Get(ctx, key)
	if err != nil || len(response.Kvs) == 0 {
		return "", err
	}
	return string(response.Kvs[0].Value), nil
}

// httpStore sends requests over one connection, one at a time. It needs less CPU time than an
// http.Client, and so leaves more to the servers on the same cores.
type httpStore struct {
	conn   net.Conn
	reader *bufio.Reader
}

func (s *httpStore) put(_ context.Context, key, value string) error {
	body, err := json.Marshal(keyValue{key, value})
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
	var item keyValue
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
