//go:build linux

// Command faulty serves a disk of package volatile for the tests in linearizability_test, and adds
// other faults to it.
//
//	faulty DIRECTORY
//
// It prints "ok" when the directory is mounted, and again for each command on its standard input.
// When that ends, it unmounts the directory.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"

	"balsa/api/torture/internal/volatile"
)

func main() {
	signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE) // it must outlive the test
	if err := serve(os.Args[1]); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func serve(dir string) (err error) {
	f := newFaults()
	disk, err := volatile.MountWrapped(dir, func(inner fuse.RawFileSystem) fuse.RawFileSystem { return files{inner, f} })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	f.backing = disk.Backing()
	fmt.Println("ok")
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); fmt.Println("ok") {
		switch command := commands.Text(); command {
		case "power off":
			disk.PowerOff()
		case "power on":
			_, err = disk.PowerOn()
		default:
			err = f.set(command)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
