package main

import (
	"strings"
	"testing"

	"balsa/cmd/internal/manpages"
)

func TestManualPages(t *testing.T) {
	read := manpages.Write(t, newRoot())
	if page := read("balsa-check-torture"); !strings.Contains(page, "\n  1  violation found\n") {
		t.Errorf("the page lacks the table of exit codes:\n%s", page)
	}
}
