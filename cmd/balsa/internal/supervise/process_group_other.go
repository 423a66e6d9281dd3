//go:build !unix

package supervise

import (
	"os"
	"os/exec"
)

// passedSignals are the signals that a Supervisor passes on to its program.
var passedSignals = []os.Signal{os.Interrupt}

// processGroup contains a program. This system has no process groups like those of Unix, so the
// processes that the program starts can outlive it.
type processGroup struct{ program *exec.Cmd }

func startGroup(program *exec.Cmd) (*processGroup, error) {
	if err := program.Start(); err != nil {
		return nil, err
	}
	return &processGroup{program}, nil
}

// signal ends the program: other signals do not exist here.
func (g *processGroup) signal(os.Signal) { g.kill() }

func (g *processGroup) kill() { _ = g.program.Process.Kill() }

func (g *processGroup) end() {}
