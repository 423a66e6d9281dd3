package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

// visualize writes Porcupine's timeline of the operations on one key, and returns the file's full path.
func visualize(operations []porcupine.Operation, file string) string {
	// A write with an unknown outcome never ends, so in its client's row it would cover the later operations.
	row := clients
	for i, op := range operations {
		if op.Return == math.MaxInt64 {
			operations[i].ClientId = row
			row++
		}
	}
	described := model
	described.DescribeOperation = func(input, output any) string {
		if w, isWrite := input.(write); isWrite {
			return fmt.Sprintf("write %q", w.value)
		}
		return fmt.Sprintf("read %q", output)
	}
	described.DescribeState = func(value any) string { return fmt.Sprintf("%q", value) }
	_, info := porcupine.CheckOperationsVerbose(described, operations, 0)
	file, err := filepath.Abs(file)
	check(err)
	check(porcupine.VisualizePath(described, info, file))
	return file
}

func TestVisualizationShowsAStaleRead(t *testing.T) {
	page, err := os.ReadFile(visualize([]porcupine.Operation{
		{Input: write{"unknown"}, Call: 1, Return: math.MaxInt64},
		{Input: write{"new"}, Call: 2, Return: 3},
		{Input: read{}, Output: "old", Call: 4, Return: 5},
	}, filepath.Join(t.TempDir(), "history.html")))
	check(err)
	for _, want := range []string{`write \"new\"`, `read \"old\"`, fmt.Sprint(`"ClientId":`, clients)} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}
