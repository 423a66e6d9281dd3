package program

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os/exec"
	"slices"

	"balsa/cmd/internal/course/protocol"
	"balsa/raft/sim"
)

// A debugger needs the terminal, and may wait for any time. So a program in a debugger does not talk
// to balsa: it reads the requests of an earlier conversation from a file.

// Requests calls run with the servers of a new process, and returns what they were sent. The first
// request after a call of announce has the fields Step and Faulty. If the program fails, the last
// request is the one that it has not answered.
func (p *Program) Requests(ctx context.Context, printed io.Writer, run func(announce func(step string, faulty bool))) ([]byte, *protocol.Error) {
	process, failed := p.Start(ctx, printed, false)
	if failed != nil {
		return nil, failed
	}
	defer process.Close()
	var requests bytes.Buffer
	var next struct {
		Step   string
		Faulty bool `json:",omitempty"`
	}
	before := sim.CourseServer
	defer func() { sim.CourseServer = before }()
	sim.CourseServer = protocol.NewClient(func(request []byte) ([]byte, *protocol.Error) {
		line := request
		if next.Step != "" {
			fields, _ := json.Marshal(next) // it has only a text and a bool
			line = slices.Concat(fields[:len(fields)-1], []byte(","), request[1:])
		}
		requests.Write(line)
		next.Step, next.Faulty = "", false
		return process.Exchange(request)
	}).New
	run(func(step string, faulty bool) { next.Step, next.Faulty = step, next.Faulty || faulty })
	return requests.Bytes(), nil
}

// Debug returns the command that runs a program in Python on a file of [Program.Requests], in pdb.
// Any other program must get that file as its standard input.
func (p *Program) Debug(requests string) *exec.Cmd {
	command := p.command()
	if p.Python {
		command.Args = append(command.Args, requests)
	}
	return command
}
