package wan

import (
	"context"
	"io"
	"net"
)

// Expose relays TCP connections from a loopback address of the machine to the same address of the host,
// without a delay. A client that uses the address is therefore next to the host.
func (h *Host) Expose(address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	context.AfterFunc(h.ctx, func() { listener.Close() })
	h.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			h.running.Go(func() { h.relay(client, address) })
		}
	})
	return nil
}

func (h *Host) relay(client net.Conn, address string) {
	defer client.Close()
	stop := context.AfterFunc(h.ctx, func() { client.Close() })
	defer stop()
	server, err := h.dial("tcp", address)
	if err != nil {
		return
	}
	h.running.Go(func() {
		io.Copy(server, client)
		server.Close()
	})
	io.Copy(client, server)
}

func (h *Host) dial(network, address string) (conn net.Conn, err error) {
	err = h.Do(func() error {
		conn, err = net.Dial(network, address)
		return err
	})
	return conn, err
}
