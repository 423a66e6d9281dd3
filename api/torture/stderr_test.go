package torture

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"balsa/kv/history"
)

func TestDriverErrorHasLastLineOfStderr(t *testing.T) {
	const complain, failed = `printf 'first\nnot \033[1mprimary\r\n \r\n' >&2`, `echo '{"outcome":"failed"}'`
	always := func(commands ...string) string {
		return "while read -r _; do " + strings.Join(commands, "; ") + "; done"
	}
	for name, command := range map[string]string{
		"failed":            always(complain, failed),
		"after the answer":  always(failed, complain),
		"only at the start": complain + "; " + always(failed),
		"unknown":           always(complain, `echo '{"outcome":"unknown"}'`),
		"unsupported":       always(complain, `echo '{"outcome":"unsupported"}'`),
		"invalid answer":    always(complain, "echo null"),
		"two answers":       always(complain, `printf '{"outcome":"ok"}\n{}\n'`),
		"exit code 0":       always(complain, "exit 0"),
		"exit code 1":       always(complain, "exit 1"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := Start(t.Context(), Config{Driver: command, Workload: mixed, Timeout: time.Minute, RecoveryTimeout: time.Millisecond})
			if err == nil || strings.Count(err.Error(), `not \u001b[1mprimary`) != 1 || strings.Contains(err.Error(), "first") {
				t.Error(err)
			}
		})
	}
}

func TestReportHasLastLineOfDriverThatHangs(t *testing.T) {
	d := driver{command: `read -r _; echo reconnecting >&2; echo '{"outcome":"ok"}'; exec sleep 600`, trace: io.Discard, errs: io.Discard}
	var report Report
	for _, timeout := range []time.Duration{time.Minute, time.Millisecond} {
		_, report.LastError = d.do(t.Context(), history.Input{Kind: history.Get, Key: "a"}, timeout)
	}
	encoded, _ := json.Marshal(report)
	for _, text := range []string{report.String(), string(encoded)} {
		if !strings.Contains(text, "reconnecting") {
			t.Error(text)
		}
	}
}

func TestErrorKeepsLineOfItsRequest(t *testing.T) {
	s := newStderrTail()
	err := s.attachTo(io.EOF)
	s.nextRequest()
	fmt.Fprint(s, "not ") // it arrives late, and in pieces
	s.nextRequest()
	fmt.Fprintln(s, "primary")
	s.nextRequest()
	fmt.Fprintln(s, "connected")
	if !strings.HasSuffix(err.Error(), "not primary") {
		t.Error(err)
	}
}
