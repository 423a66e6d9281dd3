// Package scale contains only benchmarks, which run up to 200 nodes, thousands of clients, or a store of many
// gigabytes on one Linux machine. docs/reference/measurements.md has their commands and results.
package scale
