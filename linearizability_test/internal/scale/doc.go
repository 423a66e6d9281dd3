// Package scale contains only benchmarks, which run up to 200 nodes, or thousands of clients, on one Linux machine.
// docs/reference/measurements.md has their commands and results.
package scale
