//go:build !unix

package linearizability_test

func (p *process) pause() { p.t.Skip("this needs the signal SIGSTOP") }

func (p *process) resume() {}
