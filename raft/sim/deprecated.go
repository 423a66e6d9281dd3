package sim

import (
	"slices"
	"strings"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [LoseWrites].
const Forget = LoseWrites

// Deprecated: Use [Read].
const LeaseRead = Read

// Deprecated: Use [ExtraSnapshot].
const Spare = ExtraSnapshot

// Deprecated: Use [LogLossStatistics].
type ForgettingStatistics = LogLossStatistics

// renamedKinds maps the former names of kinds of faults to the current ones.
var renamedKinds = map[string]string{
	"answers":     "lost-responses",
	"forget":      "lost-writes",
	"hints":       "connection-hints",
	"leader-fall": "leader-failure",
	"lies":        "wrong-status",
	"power":       "power-failure",
	"restart":     "fast-restart",
}

// currentKind translates a word of [ParseKinds], which may have a sign.
func currentKind(word string) string {
	name := strings.TrimLeft(word, "+-")
	sign := strings.TrimSuffix(word, name)
	switch {
	case renamedKinds[name] != "":
		return sign + renamedKinds[name]
	case name == "leases", word == "-drift": // there are no leases that clocks could break
		return "none"
	case name == "drift":
		return sign + "clock"
	}
	return word
}

// renamedWords maps the former actions, points and fields of scenarios to the current ones, or to
// "" if they have no effect any more.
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

// currentWords translates the words of a line of a scenario in place.
func currentWords(words []string) []string {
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
