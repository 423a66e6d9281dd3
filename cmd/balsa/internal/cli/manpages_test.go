package cli

import (
	"strings"
	"testing"

	"balsa/cmd/internal/manpages"
)

func TestManualPages(t *testing.T) {
	read := manpages.Write(t, newRoot())
	for name, want := range map[string]string{
		"balsa":           "\n  2  invalid usage\n",
		"balsa-backup":    `the files *\&.backup in`,
		"balsa-serve":     "[$BALSA_RPC_ADDR]",
		"balsa-cert-node": "SYNOPSIS",
	} {
		if page := read(name); !strings.Contains(page, want) {
			t.Errorf("%s lacks %q:\n%s", name, want, page)
		}
	}
}
