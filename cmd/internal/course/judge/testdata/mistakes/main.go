// Command mistakes prints the report for each mistake in its arguments. The test puts its
// servers in the place of the skeleton, with probes. A number among the arguments sets the
// number of random runs for the mistakes after it. A name that ends in +CheckQuorum adds that to the server.
package main

import (
	"encoding/json"
	"os"
	"runtime/debug"
	"strconv"
	"strings"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/judge/testdata/checkquorum"
	"balsa/cmd/internal/course/yourraft"
	"balsa/raft/sim"
)

func main() {
	debug.SetGCPercent(1000) // as in the real judge: the heap is tiny
	reports := map[string]judge.Report{}
	seeds := judge.Seeds{First: 1, Last: 40}
	plain := sim.CourseServer
	for _, name := range os.Args[1:] {
		if n, err := strconv.ParseUint(name, 10, 64); err == nil {
			seeds.Last = n
			continue
		}
		mistake, checksQuorum := strings.CutSuffix(name, "+CheckQuorum")
		yourraft.Mistake = mistake
		if sim.CourseServer = plain; checksQuorum {
			sim.CourseServer = checkquorum.Design{Heartbeats: 4}.Add(plain)
		}
		reports[name] = judge.Check(judge.Exercise, seeds, func(int) {}, func(run func()) { run() })
	}
	json.NewEncoder(os.Stdout).Encode(reports)
}
