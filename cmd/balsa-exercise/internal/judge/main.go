// Command judge runs the stages of the course. cmd/balsa-exercise builds it with a student's
// files in the place of package yourraft: see package instrument.
//
//	judge check EXERCISE SEEDS FILE     run the stages
//	judge grade EXERCISE STAGES FILE    run the fixed cases after the first STAGES stages
//	judge four EXERCISE - FILE          get advice from a run with four servers
//
// It writes its result to a file, because the student's code may print anything. It does so after
// each stage or case, because the code may also end the program. What the code prints in the failed
// run goes to the standard output.
package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"
	"strconv"

	"balsa/cmd/internal/course/judge"
	_ "balsa/cmd/internal/course/yourraft"
)

func main() {
	debug.SetGCPercent(1000) // the heap is tiny
	run := map[string]func(exercise, argument, file string) error{"check": check, "grade": grade, "four": four}[os.Args[1]]
	if err := run(os.Args[2], os.Args[3], os.Args[4]); err != nil {
		println("judge:", err.Error())
		os.Exit(1)
	}
}

func write(file string, result any) error {
	text, _ := json.Marshal(result) // it has only numbers and texts
	return os.WriteFile(file, text, 0o600)
}

func grade(exercise, stages, file string) error {
	passed, err := strconv.Atoi(stages)
	cases := judge.Cases(exercise, passed)
	for i := range cases {
		err = cmp.Or(err, write(file, cases))
		cases[i].Grade()
	}
	return cmp.Or(err, write(file, cases))
}

func four(exercise, _, file string) error {
	return write(file, judge.Report{Advice: judge.TryFour(exercise)})
}

func check(exercise, seedRange, file string) error {
	var seeds judge.Seeds
	if err := seeds.Set(seedRange); err != nil {
		return err
	}
	out := os.Stdout
	os.Stdout, os.Stderr = nil, nil // every write fails
	log.SetOutput(io.Discard)
	log.SetFlags(0)
	var failed error
	save := func(r judge.Report) { failed = write(file, r) }
	save(judge.Check(exercise, seeds, func(stage int) { save(judge.Report{Passed: stage - 1}) }, func(replay func()) {
		fmt.Fprint(out, judge.OutputBegins)
		os.Stdout, os.Stderr = out, out
		log.SetOutput(out)
		replay()
	}))
	return failed
}
