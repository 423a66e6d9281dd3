package sim

import (
	"flag"
	"testing"
)

var fullFlag = flag.Bool("full", false, "run the searches at their full length, as CI does")

// seedCount returns the number of seeds for this run: with -short, by default, or with -full.
func seedCount(short, usual, full int) int {
	switch {
	case *fullFlag:
		return full
	case testing.Short():
		return short
	}
	return usual
}
