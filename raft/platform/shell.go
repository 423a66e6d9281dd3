package platform

import "strings"

// ShellWord quotes a word, if necessary, for a command that the user will paste into bash or zsh.
func ShellWord(word string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=+:,./@%"
	// zsh replaces =NAME by the path of that program. In an assignment, it also does so after a colon.
	namesProgram := strings.Contains(":"+word, ":=")
	if word != "" && strings.Trim(word, plain) == "" && !namesProgram {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
