package history

import (
	"fmt"
	"strings"
	"testing"
)

// A line is a process, a type, a function, a value in JSON, and a time in seconds.
func inEachNotation(lines ...string) (files map[string]string) {
	files = map[string]string{}
	for _, line := range lines {
		f := strings.Fields(line)
		value := strings.NewReplacer(",", " ", "null", "nil", `"r"`, ":r", `"w"`, ":w").Replace(f[3])
		files["EDN"] += fmt.Sprintf("{:process %s, :type :%s, :f :%s, :value %s, :time %s000000000}\n", f[0], f[1], f[2], value, f[4])
		files["JSON"] += fmt.Sprintf(`{"process":%s,"type":%q,"f":%q,"value":%s,"time":%s000000000}`+"\n", f[0], f[1], f[2], f[3], f[4])
		files["text"] += fmt.Sprintf("%s\t:%s\t:%s\t%s\n", f[0], f[1], f[2], value)
	}
	return files
}

func wantInEachNotation(t *testing.T, want string, lines ...string) {
	t.Helper()
	for notation, file := range inEachNotation(lines...) {
		if got := resultOf(t, file); !matches(t, want, got) {
			t.Errorf("%s: %s, want %s:\n%s", notation, got, want, file)
		}
	}
}

// Process 3 succeeds process 1. It needs 5 s for each attempt to connect, and meanwhile process 0 writes.
func TestLateLinesOfSuccessorAreInOrder(t *testing.T) {
	for _, c := range []struct{ write, read, before, after string }{
		{"write 1", "read null", "read null", "read 1"},
		{"add 1", "read null", "read []", "read [1]"},
		{"add 1", "read null", "read 0", "read 1"},
		{`txn [["w",1,1]]`, `txn [["r",1,null]]`, `txn [["r",1,null]]`, `txn [["r",1,1]]`},
	} {
		for result, want := range map[string]string{c.after: "^linearizable", c.before: "^not linearizable"} {
			wantInEachNotation(t, want,
				"1 invoke "+c.read+" 1", "1 info "+c.read+" 2",
				"0 invoke "+c.read+" 5", "0 ok "+c.before+" 6",
				"3 invoke "+c.read+" 3", "3 fail "+c.read+" 8",
				"0 invoke "+c.write+" 11", "0 ok "+c.write+" 12",
				"3 invoke "+c.read+" 9", "3 ok "+result+" 14")
		}
	}
}

// No process has crashed, so these are two logs, or process 1 has connected slowly.
func TestLateFirstCallAccusesNoCorrectStore(t *testing.T) {
	file := inEachNotation(
		"0 invoke write 1 1", "2 invoke read null 1", "2 ok read null 2", "0 ok write 1 2", "0 invoke write 2 5", "0 ok write 2 6",
		"1 invoke read null 3", "1 ok read 1 7")["EDN"]
	if got := resultOf(t, file); !matches(t, "^linearizable", got) {
		t.Error(got)
	}
}

func TestSuccessorReleasesLock(t *testing.T) {
	op := func(process int, f, result string) []string {
		return []string{fmt.Sprintf("%d invoke %s null 1", process, f), fmt.Sprintf("%d %s %s null 1", process, result, f)}
	}
	for _, c := range []struct {
		want       string
		operations [][]string
	}{
		{"^linearizable", [][]string{op(0, "acquire", "info"), op(2, "release", "ok"), op(1, "acquire", "ok")}},
		{"^linearizable", [][]string{op(1, "acquire", "ok"), op(0, "acquire", "info"), op(1, "release", "info"), op(3, "release", "info"), op(5, "release", "ok"), op(2, "acquire", "ok")}},
		{"^not linearizable", [][]string{op(1, "acquire", "ok"), op(0, "acquire", "info"), op(2, "release", "ok")}},
		{"^not linearizable", [][]string{op(0, "acquire", "ok"), op(0, "release", "info"), op(2, "acquire", "ok"), op(1, "acquire", "ok")}},
		{"^not linearizable", [][]string{op(0, "acquire", "ok"), op(1, "release", "ok")}},
	} {
		var lines []string
		for _, op := range c.operations {
			lines = append(lines, op...)
		}
		wantInEachNotation(t, c.want, lines...)
	}
}

func TestReleaseByAnotherClientIsExplained(t *testing.T) {
	h := History{Model: Locks, Operations: []Operation{
		op(0, 1, 2, Input{Kind: Acquire, Key: "k"}, at(0)),
		op(1, 3, 4, Input{Kind: Release, Key: "k"}, at(0)),
	}}
	c, _ := Check(t.Context(), h, 0).ContradictionContext(t.Context())
	if wrong, _ := c.Explain(); !strings.Contains(wrong, "only the client that has acquired a lock may release it") {
		t.Error(wrong)
	}
}
