package server

import (
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"balsa/api/wire"
)

// A member reports its start only when it is ready, so that a rolling restart waits for it. But
// neither systemctl nor the boot may wait for something that only an operator can bring about.
func TestStartIsReportedInEveryStateThatNeedsAnOperator(t *testing.T) {
	type status = wire.ClusterStatus
	stuck := func(state string) func(uint64) status {
		return func(uint64) status { return status{State: state, AppliedIndex: 7} }
	}
	receiving := func(bytes uint64) status {
		return status{State: stateReceiving, Receiving: &wire.SnapshotProgress{Bytes: bytes}}
	}
	for _, test := range []struct {
		name string
		at   func(second uint64) status
		want time.Duration
	}{
		{"no cluster", stuck(stateWaiting), 0},
		{"diverged", stuck(stateDiverged), 0},
		{"files missing", stuck(stateFilesMissing), 0},
		{"full disk", func(uint64) status { return status{State: stateCatchingUp, Full: "no room"} }, startWithoutRoom},
		{"catching up beyond the quota", func(s uint64) status { return status{Full: "quota", AppliedIndex: min(s, 60)} }, time.Minute + startWithoutRoom},
		{"no leader", stuck(stateElecting), startWithoutProgress},
		{"nobody resends lost entries", stuck(stateRecovering), startWithoutProgress},
		{"the leader sends nothing", stuck(stateCatchingUp), startWithoutProgress},
		{"the leader hears nothing", stuck(stateReady), startWithoutProgress},
		{"leaders come and go", func(s uint64) status { return stuck([]string{stateElecting, stateReady}[s%2])(s) }, startWithoutProgress},
		{"a snapshot ends after ten minutes", func(s uint64) status { return receiving(min(s, 600)) }, 10*time.Minute + startWithoutProgress},
		{"a snapshot fails again and again", func(s uint64) status { return receiving(s % 6) }, 5*time.Second + startWithoutProgress},
		{"slower than the writes", func(s uint64) status { return status{State: stateCatchingUp, AppliedIndex: s} }, longestStart},
		{"opening the store", stuck(stateStarting), longestStart},
	} {
		began := time.Now()
		p := startProgress{began: began, advanced: began}
		var waited time.Duration
		for waited < 2*longestStart && !p.needsOperator(began.Add(waited), test.at(uint64(waited/time.Second))) {
			waited += time.Second
		}
		if waited != test.want {
			t.Errorf("%s: the start is reported after %v, want %v", test.name, waited, test.want)
		}
	}
}

func TestStatusForSystemdIsOneShortLine(t *testing.T) {
	line := statusLine(wire.ClusterStatus{State: stateReady, Message: "node a\nMAINPID=1 \xff" + strings.Repeat("𝄞", 5000)})
	if !strings.HasPrefix(line, "STATUS=ready: node a MAINPID=1 ?") || !utf8.ValidString(line) || len("READY=1\n"+line) > 4096 {
		t.Errorf("%d bytes: %.50q", len(line), line)
	}
}
