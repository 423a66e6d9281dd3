package linearizability_test

import (
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"balsa/raft/platform"
	"balsa/rpc/ports/portstest"
)

// withBadClientLinks puts a proxy between each node and the clients of the workload. Now and then, it breaks a
// connection before the response arrives, or delivers a request only after its client has given up. The clients
// must then find out whether a write has happened, without repeating its effect.
func withBadClientLinks(c *cluster) {
	for _, p := range c.nodes {
		host, _, _ := net.SplitHostPort(p.API) // the node's certificate names it
		p.badAddress = portstest.Reserve(c.t, host)
		var acceptor, carriers sync.WaitGroup
		// The proxy listens only while its node runs. Otherwise, the clients of a dead node would begin one TLS handshake
		// after another, which leaves a slow machine no time for the cluster.
		p.afterStart = func() {
			acceptor.Wait()
			l, err := listenAgain(p.badAddress)
			if err != nil {
				c.t.Fatal(err)
			}
			exited := p.Exited()
			acceptor.Go(func() {
				<-exited
				l.Close()
			})
			acceptor.Go(func() {
				for client, err := l.Accept(); err == nil; client, err = l.Accept() {
					carriers.Go(func() { carryBadly(client, p.API) })
				}
			})
		}
		c.cleanups = append(c.cleanups, acceptor.Wait, carriers.Wait)
	}
}

// listenAgain listens on an address whose last listener may just have been closed. That does not free the port at once
// if another test is starting a process, which has copies of all sockets for a moment.
func listenAgain(address string) (net.Listener, error) {
	for end := time.Now().Add(readyTimeout); ; time.Sleep(time.Millisecond) {
		l, err := net.Listen("tcp", address)
		if !platform.IsErrno(err, syscall.EADDRINUSE) || time.Now().After(end) {
			return l, err
		}
	}
}

// carryBadly forwards a connection until a random fault breaks it, or either end closes it.
func carryBadly(client net.Conn, address string) {
	defer client.Close()
	node, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	var responses sync.WaitGroup
	defer responses.Wait()
	defer node.Close()
	responses.Go(func() {
		copyUntilFault(client, node)
		client.Close()
	})
	if request := copyUntilFault(node, client); request != nil {
		client.Close()
		time.Sleep(rand.N(200 * time.Millisecond))
		_, _ = node.Write(request)        // the node may have stopped
		time.Sleep(20 * time.Millisecond) // a node abandons a request when its connection closes
	}
}

// faultEvery is the mean number of reads from a connection until it breaks.
const faultEvery = 100

// copyUntilFault returns the data that it holds back, or nil if the connection has ended.
func copyUntilFault(to io.Writer, from io.Reader) []byte {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return nil
		}
		if rand.IntN(faultEvery) == 0 {
			return buffer[:n]
		}
		if _, err := to.Write(buffer[:n]); err != nil {
			return nil
		}
	}
}
