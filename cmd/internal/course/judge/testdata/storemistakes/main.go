// Command storemistakes is like mistakes, for the stages of your-store.
package main

import (
	"encoding/json"
	"os"
	"runtime/debug"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/yourraft"
)

func main() {
	debug.SetGCPercent(1000) // as in the real judge: the heap is tiny
	reports := map[string]judge.Report{}
	for _, name := range os.Args[1:] {
		yourraft.Mistake = name
		reports[name] = judge.Check(judge.StoreExercise, judge.Seeds{First: 1, Last: 10}, func(int) {}, func(run func()) { run() })
	}
	json.NewEncoder(os.Stdout).Encode(reports)
}
