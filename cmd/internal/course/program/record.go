package program

import (
	"context"
	"io"
	"path/filepath"

	"balsa/cmd/internal/course/protocol"
	"balsa/raft/sim"
)

// Record calls run with the servers of a new process as [sim.CourseServer]. They report their lines.
// It returns their answers.
func (p *Program) Record(ctx context.Context, printed io.Writer, run func()) (protocol.Recording, *protocol.Error) {
	r := protocol.Recording{Files: map[string]string{}}
	process, failed := p.Start(ctx, printed, true)
	if failed != nil {
		return r, failed
	}
	defer process.Close()
	client := protocol.NewClient(func(request []byte) ([]byte, *protocol.Error) {
		line, failed := process.Exchange(request)
		r.Answers = append(r.Answers, string(line))
		return line, failed
	})
	before := sim.CourseServer
	defer func() { sim.CourseServer = before }()
	sim.CourseServer = client.NewWithLines(filepath.Base(p.Dir), func(file string) string {
		r.Files[file] = p.read(file)
		return r.Files[file]
	})
	run()
	r.Notes = client.Notes()
	return r, client.Failed()
}
