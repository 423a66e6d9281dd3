// Package checking contains the commands that test whether a store is linearizable. The
// programs balsa and balsa-check share them.
//
//	check.go, check_*.go       check a recorded history
//	torture.go, ending.go      run a workload and check the result
//	ci.go                      results for CI systems
package checking

import (
	"encoding/json"
	"io"
)

// The values of the flag --output.
const (
	outputText = "text"
	outputJSON = "json"
)

// PrintJSON writes a value as indented JSON.
func PrintJSON(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
