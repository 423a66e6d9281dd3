// Package shell writes commands that a user can copy into bash or zsh.
package shell

import (
	"strings"

	"balsa/raft/platform"
)

// Command returns the command line for the given words, and quotes them where necessary.
func Command(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = platform.ShellWord(word)
	}
	return strings.Join(quoted, " ")
}
