// Command mistakes prints the report for each mistake in its arguments. The test puts its
// servers in the place of the skeleton, with probes.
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
		reports[name] = judge.Check(judge.Exercise, judge.Seeds{First: 1, Last: 40}, func(int) {}, func(run func()) { run() })
	}
	json.NewEncoder(os.Stdout).Encode(reports)
}
