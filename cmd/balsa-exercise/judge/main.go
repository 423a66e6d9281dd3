// Command judge runs the stages of the course. cmd/balsa-exercise builds it with a student's
// files in the place of package yourraft: see package instrument.
//
//	judge EXERCISE SEEDS FILE
//
// It writes to a file, because the student's code may print anything: the number of the stage
// while that runs, and at the end the report. What the code prints in the failed run goes to the
// standard output.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"

	"balsa/cmd/internal/course/judge"
	_ "balsa/cmd/internal/course/yourraft"
)

func main() {
	if err := run(os.Args[1], os.Args[2], os.Args[3]); err != nil {
		println("judge:", err.Error())
		os.Exit(1)
	}
}

func run(exercise, seedRange, file string) error {
	var seeds judge.Seeds
	if err := seeds.Set(seedRange); err != nil {
		return err
	}
	debug.SetGCPercent(1000) // the heap is tiny
	out := os.Stdout
	os.Stdout, os.Stderr = nil, nil // every write fails
	log.SetOutput(io.Discard)
	log.SetFlags(0)
	var failed error
	save := func(r judge.Report) {
		text, _ := json.Marshal(r) // it has only numbers and texts
		failed = os.WriteFile(file, text, 0o600)
	}
	check := judge.Check
	if exercise == judge.StoreExercise {
		check = judge.CheckStore
	}
	save(check(seeds, func(stage int) { save(judge.Report{Passed: stage - 1}) }, func(replay func()) {
		fmt.Fprint(out, judge.OutputBegins)
		os.Stdout, os.Stderr = out, out
		log.SetOutput(out)
		replay()
	}))
	return failed
}
