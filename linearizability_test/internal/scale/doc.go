// Package scale contains only a benchmark, which runs clusters of up to 200 processes on one Linux machine.
// docs/reference/measurements.md has its command and its results.
package scale
