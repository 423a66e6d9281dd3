// Command replay repeats a failed run of the course, so that a debugger can stop in it.
// cmd/balsa-exercise builds it with a student's files in the place of package yourraft.
//
// The run is in the file that has the name of this program, and ends with .txt. So the program needs
// no arguments in an editor's debugger.
package main

import (
	"fmt"
	"os"
	"strings"

	"balsa/cmd/internal/course/judge"
	_ "balsa/cmd/internal/course/yourraft" // with a student's files, it sets sim.CourseServer
	"balsa/raft/platform"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "balsa exercise:", err)
		os.Exit(2)
	}
}

func run() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	script, err := platform.ReadText(strings.TrimSuffix(self, ".exe") + ".txt")
	if err != nil {
		return err
	}
	return judge.Replay(string(script), func(step string, faulty bool) {
		if fmt.Println(step); faulty {
			faultyStep()
		}
	})
}

// faultyStep is the place for a breakpoint.
//
//go:noinline
func faultyStep() { fmt.Println("   This step goes wrong.") }
