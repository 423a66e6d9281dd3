package demo

import (
	"os"
	"os/exec"
	"strings"
	"sync"

	"balsa/cmd/internal/child"
	"balsa/cmd/internal/shell"
	"balsa/raft/platform"
)

// process runs one node. After a restart, it has a new operating system process.
type process struct {
	nodePlan
	command []string
	env     []string
	out     *output

	mu      sync.Mutex
	cmd     *exec.Cmd
	exited  chan struct{} // closed when cmd has ended
	waitErr error
}

func newProcess(p nodePlan, cfg Config, dir string, out *output) *process {
	return &process{
		nodePlan: p,
		command:  append([]string{cfg.Executable}, p.args(cfg, dir)...),
		env:      environment(cfg.Color),
		out:      out,
	}
}

// environment returns the environment for the nodes. It omits the BALSA_ variables, which
// would set flags of every node.
func environment(color bool) []string {
	var env []string
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "BALSA_") {
			env = append(env, variable)
		}
	}
	if color {
		env = append(env, "BALSA_LOG_COLOR=always")
	}
	return env
}

// start starts the process, and sends p to ended when the process ends.
func (p *process) start(ended chan<- *process) error {
	cmd := exec.Command(p.command[0], p.command[1:]...)
	cmd.Env = p.env
	exited := make(chan struct{})
	err := child.Start(cmd, p.out.lines(p.id), func(err error) {
		p.mu.Lock()
		p.waitErr = err
		p.mu.Unlock()
		close(exited)
		ended <- p
	})
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cmd, p.exited = cmd, exited
	return nil
}

// done returns a channel that is closed if the process has ended or was never started.
func (p *process) done() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.exited == nil {
		closed := make(chan struct{})
		close(closed)
		return closed
	}
	return p.exited
}

func (p *process) pid() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return 0
	}
	return p.cmd.Process.Pid
}

func (p *process) terminate() { p.signal(platform.Terminate) }
func (p *process) kill()      { p.signal((*os.Process).Kill) }

// signal does nothing if the process has ended.
func (p *process) signal(send func(*os.Process) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd != nil {
		_ = send(p.cmd.Process)
	}
}

// exitReason returns how the process ended, such as "signal: killed".
func (p *process) exitReason() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waitErr == nil {
		return "exit status 0"
	}
	return p.waitErr.Error()
}

// commandLine returns the shell command that restarts the node.
func (p *process) commandLine() string { return shell.Command(p.command...) }
