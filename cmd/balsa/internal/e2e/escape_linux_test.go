package e2e

import (
	"bufio"
	"os/exec"
	"strings"
	"testing"

	"balsa/cmd/balsa/internal/e2e/ptytest"
	"balsa/linearizability_test/level"
)

func TestStoredEscapeCodesDoNotReachTerminal(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	const code = "\x1b[2K\u009b"
	n.write(t, "", "put", "services/web/"+code, `{"address":"a\nweb \u001b[2K\u009b"}`)
	start(t, "elect", "lock", code, "--endpoints", n.api).out.Await(t, "elected")
	user, terminal := ptytest.Open(t)
	shown := bufio.NewReader(user)
	onTerminal := func(args ...string) string {
		cmd := exec.Command("balsa", append([]string{"--endpoints", n.api}, args...)...)
		cmd.Stdout, cmd.Stderr = terminal, terminal
		startCommand(t, cmd).exitCode()
		_, err := terminal.WriteString("\x00")
		text, readErr := shown.ReadString(0)
		noErrors(t, err, readErr)
		return text
	}
	for _, line := range []string{"services", "services --output json", "list", "export", "get lock", "get lock --output json", "lock lock --wait 0s -- true"} {
		if text := onTerminal(strings.Fields(line)...); strings.ContainsAny(text, "\x1b\u009b") || !strings.Contains(text, "[2K") || strings.Contains(text, "\nweb \\") {
			t.Errorf("balsa %s shows %q", line, text)
		}
	}
	if text := onTerminal("lock", "other", "--", "echo", code); !strings.Contains(text, code) {
		t.Errorf("the output of a job has changed: %q", text)
	}
	if out, _, _ := n.balsa(t, "", "services"); strings.ContainsAny(out, "\x1b\u009b") || strings.Count(out, "\n") != 2 {
		t.Errorf("a pipe gets the table %q", out)
	}
	if out, _, _ := n.balsa(t, "", "get", "lock"); out != code {
		t.Errorf("a pipe gets %q, want %q", out, code)
	}
}
