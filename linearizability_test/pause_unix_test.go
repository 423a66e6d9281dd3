//go:build unix

package linearizability_test

import "syscall"

// pause suspends the process. Its connections stay open, and the kernel buffers data for it.
func (p *process) pause() {
	p.t.Helper()
	p.Signal(syscall.SIGSTOP)
	p.paused = true
}

// resume continues a paused process.
func (p *process) resume() {
	p.t.Helper()
	if p.paused {
		p.Signal(syscall.SIGCONT)
		p.paused = false
	}
}
