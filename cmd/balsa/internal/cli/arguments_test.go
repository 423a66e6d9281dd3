package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestFlagsMayPrecedeCommand(t *testing.T) {
	root := newRoot()
	for typed, want := range map[string]string{
		"--endpoints a get k":            "get --endpoints a k",
		"--endpoints=a --stale get list": "get --endpoints=a --stale list",
		"--token status delete k":        "delete --token status k",
		"--ttl 5s lock k -- status":      "lock --ttl 5s k -- status",
		"--id 1 --data-dir backup":       "serve --id 1 --data-dir backup",
		"--insecure --node_id demo":      "serve --insecure --node_id demo",
		"--help get":                     "--help get",
	} {
		if got := commandFirst(root, strings.Fields(typed)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: %q, want %s", typed, got, want)
		}
	}
}

func TestTypedFormsGetAdvice(t *testing.T) {
	for typed, want := range map[string]string{
		"put n -5":                              "balsa put -- n -5",
		"put k v --ttl 30":                      "30s for seconds",
		"status --wait 30":                      "30s for seconds",
		"get k --token-file f":                  "--client-token-file",
		"get k --token a\x1bb":                  "control character",
		"get k --token a --client-token-file f": "cannot be used together",
	} {
		if _, errs, code := runAt(nil, strings.Fields(typed)...); code != exitUsage || !strings.Contains(errs, want) {
			t.Errorf("%q: exit code %d, %q; want a usage error with %q", typed, code, errs, want)
		}
	}
}
