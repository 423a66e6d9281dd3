// Command mistakes prints the report for each mistake in its arguments. The test puts its
// servers in the place of the skeleton, with probes. A number among the arguments sets the
// number of random runs for the mistakes after it.
package main

import (
	"encoding/json"
	"os"
	"runtime/debug"
	"strconv"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/yourraft"
)

func main() {
	debug.SetGCPercent(1000) // as in the real judge: the heap is tiny
	reports := map[string]judge.Report{}
	seeds := judge.Seeds{First: 1, Last: 40}
	for _, name := range os.Args[1:] {
		if n, err := strconv.ParseUint(name, 10, 64); err == nil {
			seeds.Last = n
			continue
		}
		yourraft.Mistake = name
		reports[name] = judge.Check(judge.Exercise, seeds, func(int) {}, func(run func()) { run() })
	}
	json.NewEncoder(os.Stdout).Encode(reports)
}
