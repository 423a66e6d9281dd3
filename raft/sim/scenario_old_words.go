package sim

import (
	"slices"
	"strings"
)

// renamedWords maps the former actions, points and fields of scenarios to the current ones, or to
// "" if they have no effect any more. Scenarios that release 743903b has recorded contain them.
var renamedWords = map[string]string{
	"answer-lost":           "response-lost",
	"basis":                 "base-index",
	"crash.before-picture":  "crash.before-snapshot",
	"drift":                 "",
	"forget":                string(LoseWrites),
	"lease-read":            string(Read),
	"lease-time":            "",
	"max-uncommitted-bytes": "max-unapplied-bytes",
	"patience":              "snapshot-timeout",
	"picture":               "take-snapshot",
	"piece":                 "apply-batch",
	"pieces":                "chunks",
	"pool":                  "max-nodes",
	"reception":             "chunks-survive",
	"spare":                 string(ExtraSnapshot),
	"witness-late":          "marker-late",
}

// currentWords translates the words of a line of a scenario in place. It returns none if the line
// overrides marker-unsynced, a point that no longer exists. Release a4aba3ee records such lines.
func currentWords(words []string) []string {
	if slices.Contains(words, "marker-unsynced") {
		return nil
	}
	for i, word := range words {
		name, _, _ := strings.Cut(word, "=")
		if current, ok := renamedWords[name]; ok && current == "" {
			words[i] = ""
		} else if ok {
			words[i] = current + word[len(name):]
		}
	}
	return slices.DeleteFunc(words, func(word string) bool { return word == "" })
}
