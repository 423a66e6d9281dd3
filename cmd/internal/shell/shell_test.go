package shell

import (
	"os/exec"
	"testing"

	"balsa/linearizability_test/level"
)

func TestQuotedWordsSurviveShell(t *testing.T) { testQuotedWords(t, "sh") }

func TestQuotedWordsSurviveZsh(t *testing.T) {
	level.CI(t)
	if _, err := exec.LookPath("zsh"); err != nil {
		t.Skip("needs zsh")
	}
	testQuotedWords(t, "zsh", "-f", "-i")
}

func testQuotedWords(t *testing.T, shell string, flags ...string) {
	for _, word := range []string{"plain-1.2_3/x:4,5=6", "", "two words", "it's", `a"b$c\d`, "*", "=ls", "a:=ls", "[::1]:3001", "#", "a!b", "~"} {
		for _, command := range []string{Command("printf", "%s", word), "export v=" + Command(word) + `; printf %s "$v"`} {
			out, err := exec.Command(shell, append(flags, "-c", command)...).Output()
			if err != nil || string(out) != word {
				t.Errorf("%s prints %q, %v", command, out, err)
			}
		}
	}
}
