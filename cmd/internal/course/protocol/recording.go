package protocol

import "balsa/raft/course"

// Recording is what a program has answered in a run. With it, the lab repeats the run in a
// browser, which cannot start the program.
type Recording struct {
	Answers []string
	// Files are the texts of the files whose lines have run.
	Files map[string]string
	// Notes are those of [Client.Notes].
	Notes []string
}

// Replay returns a constructor of servers that give the recorded answers. They must get the same
// calls in the same order.
func (r Recording) Replay(folder string) func(*course.State, course.Host) course.Server {
	return NewClient(func([]byte) ([]byte, *Error) {
		if len(r.Answers) == 0 {
			return nil, &Error{"The recording has ended.", "The run has more calls than your program has answered.", "Open the link again."}
		}
		line := r.Answers[0]
		r.Answers = r.Answers[1:]
		return []byte(line), nil
	}).NewWithLines(folder, func(file string) string { return r.Files[file] })
}
