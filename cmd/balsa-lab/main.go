// Command balsa-lab builds the lab, a page on which a reader moves a simulated cluster step by
// step, and serves it:
//
//	go run ./cmd/balsa-lab              build it and serve it on this machine
//	go run ./cmd/balsa-lab --out DIR    write it to a directory, for any web server
//
// The page (folder page) shows recorded runs: the scripts of package raft and the lessons.
// The simulator itself is in lab.wasm, which the page loads when the reader does something
// that was not recorded.
//
// Files: build.go (builds the page), export.go (--out), record (records the runs), wasm (the
// simulator for the browser), page (the page itself).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"balsa/raft/sim"
)

func main() {
	out := flag.String("out", "", "write the page to this directory instead of serving it")
	address := flag.String("addr", sim.LabAddress, "address to serve the page on")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *out, *address); err != nil {
		fmt.Fprintln(os.Stderr, "lab:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out, address string) error {
	if out != "" {
		return export(ctx, out)
	}
	listener, err := net.Listen("tcp", address) // before the build, which takes long
	if err != nil {
		return fmt.Errorf("%w: choose another address with --addr", err)
	}
	defer listener.Close()
	return withLab(ctx, func(dir string) error { return serve(ctx, dir, listener) })
}

// withLab builds the lab in a temporary directory, which exists until use returns.
func withLab(ctx context.Context, use func(dir string) error) error {
	dir, err := os.MkdirTemp("", "balsa-lab-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	fmt.Println("building the lab; this takes a minute the first time")
	if err := build(ctx, dir); err != nil {
		return err
	}
	return use(dir)
}

func serve(ctx context.Context, dir string, listener net.Listener) error {
	server := &http.Server{Handler: http.FileServer(http.Dir(dir)), ReadHeaderTimeout: 10 * time.Second}
	fmt.Printf("the lab is open: http://%s/\npress Ctrl-C to stop it\n", listener.Addr())
	stopped := context.AfterFunc(ctx, func() { server.Close() })
	defer stopped()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
