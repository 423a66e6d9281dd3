package checking

import (
	"fmt"
	"strings"
	"testing"
)

func TestTimesAreShownAsInFile(t *testing.T) {
	const ownFile = `{"format":"balsa-history","version":3,"model":"values"}
{"op":{"client":0,"call":%s,"return":%s,"input":{"kind":"get","key":"a"},"output":{"outcome":"ok","value":1}}}`
	const jepsenFile = "{:process 0 :type :invoke :f :read :time %s}\n{:process 0 :type :ok :f :read :value 1 :time %s}"
	for _, times := range [][2]string{
		{"100", "1800"},
		{"1767607201250", "1767607201253"},
		{"1767607201250000001", "1767607201253000001"},
		{"8123.5", "8123.506"},
		{"1767607201.25", "1767607202"},
		{`"2026-01-05T10:00:01.250Z"`, `"2026-01-05T10:00:02.000Z"`},
		{`"2026-01-05T10:00:01-05:30"`, `"2026-01-05T10:00:02-05:30"`},
		{`"2026-01-05T10:00:01.000001"`, `"2026-01-05T10:00:01.000200"`},
	} {
		for _, file := range []string{ownFile, jepsenFile} {
			wantTimes(t, fmt.Sprintf(file, times[0], times[1]), strings.Trim(times[0], `"`), strings.Trim(times[1], `"`))
		}
	}
	wantTimes(t, fmt.Sprintf(ownFile, "2000000", "2500000"), "2ms", "2.5ms") // as torture records and shows them
	wantTimes(t, fmt.Sprintf(jepsenFile, "2000000", "2500000"), "2000000", "2500000")
	wantTimes(t, fmt.Sprintf(jepsenFile, "5", "5"), "5", `5 \(line 2\)`)
}

func TestFileWithoutTimesIsExplainedByLines(t *testing.T) {
	for notation := range jepsenNotations {
		wantTimes(t, "\n"+strings.ReplaceAll(inNotation(notation, "read null -> 1"), "\n", "\n\n"), "line 2", "line 4")
	}
	wantTimes(t, strings.ReplaceAll(jepsen("read nil -> 1"), "\n", " "), "entry 1", "entry 2")
}

// wantTimes looks for the times of a wrong read in the text, in JUnit and in the timeline.
func wantTimes(t *testing.T, file, call, returned string) {
	t.Helper()
	text := fmt.Sprintf("  %s  %s  client 0.* at %[2]s cannot be explained", call, returned)
	wantResult(t, file, 1, text+".*<failure.*"+text, "--junit", "-")
	wantResult(t, file, 1, fmt.Sprintf("<small>%s to %s</small>", call, returned), "--visualize", "-")
}
