package kv

import (
	"math"
	"strconv"
)

// Increment adds 1 to a decimal number. A missing key counts as 0.
const Increment commandKind = 18

const notANumber = "the value must be a whole number, below the largest one with 64 bits"

func increment(old, _ []byte) (value []byte, ok bool) {
	if old == nil {
		return []byte("1"), true
	}
	n, err := strconv.ParseInt(string(old), 10, 64)
	if err != nil || n == math.MaxInt64 {
		return nil, false
	}
	return strconv.AppendInt(nil, n+1, 10), true
}
