// Command cluster runs a student's server as three real processes. cmd/balsa-exercise builds it
// with the student's files in the place of package yourraft.
//
//	cluster run DIR PORT                     run a cluster with its data in DIR (run.go, view.go)
//	cluster torture DIR [FLAG...]            test another one, with the reports in DIR (torture.go)
//	cluster node ID DIR API RPC MEMBER...    one node of either (program.go)
//	cluster driver API...                    one client of torture (driver.go)
//
// The first two stop when their standard input ends, so they do not outlive their parent.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"balsa/cmd/internal/child"
	"balsa/cmd/internal/course/node"
	"balsa/cmd/internal/course/program"
	_ "balsa/cmd/internal/course/yourraft" // with a student's files, it sets sim.CourseServer
	"balsa/raft"
	"balsa/raft/sim"
)

const nodes = 3

// exercise is your-raft or your-store. The linker sets it.
var exercise string

func isStore() bool { return exercise == "your-store" }

// The exit codes. That of a node whose server has failed differs from 1, which a killed process
// has on Windows.
const exitWrong, exitError, exitServerError = 1, 2, 3

// errWrong means that the server has made a mistake, and that this has been reported.
var errWrong = errors.New("the server is not correct")

func main() {
	err := dispatch(os.Args[1], os.Args[2:])
	if _, failed := errors.AsType[node.ServerError](err); failed {
		fmt.Fprintf(os.Stderr, "\n%v\n", err) // the server may have printed half a line
		os.Exit(exitServerError)
	}
	if errors.Is(err, errWrong) {
		os.Exit(exitWrong)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "balsa exercise:", err)
		os.Exit(exitError)
	}
}

func dispatch(command string, arguments []string) error {
	switch command {
	case "node":
		return runNode(arguments)
	case "driver":
		return drive(arguments)
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process immediately
	unlock, err := lockDir(arguments[0])
	if err != nil {
		return err
	}
	defer unlock()
	if command == "torture" {
		return runTorture(ctx, self, arguments[0], arguments[1:])
	}
	port, err := strconv.Atoi(arguments[1])
	if err != nil {
		return err
	}
	return runCluster(ctx, self, arguments[0], port)
}

func runNode(arguments []string) error {
	child.DieWithParent()
	id, err := strconv.Atoi(arguments[0])
	if err != nil {
		return err
	}
	cfg := node.Config{
		New: sim.CourseServer, Store: isStore(), ID: raft.NodeID(id), Dir: arguments[1], API: arguments[2], RPC: arguments[3], Members: arguments[4:], Notices: os.Stderr,
	}
	if described := os.Getenv(program.Variable); described != "" {
		return runWithProgram(cfg, described)
	}
	return node.Run(cfg)
}
