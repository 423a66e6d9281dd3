package torture

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// A killed node passes through this state for a few milliseconds, and still has its ports then.
func TestProcessLivesUntilItsLastThreadEnds(t *testing.T) {
	level.CI(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	cmd := exec.Command("python3", "-c", "import ctypes, os, threading\n"+
		"threading.Thread(target=lambda: (os.read(0, 1), os._exit(0))).start()\n"+
		"ctypes.CDLL(None).pthread_exit(0)")
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = in.Close(), cmd.Wait() }()
	isListed := func() bool {
		return slices.ContainsFunc(readProcesses(), func(e processEntry) bool { return e.pid == cmd.Process.Pid })
	}
	await := func(what string, holds func() bool) {
		for began := time.Now(); !holds(); time.Sleep(taskPause) {
			if time.Since(began) > time.Minute {
				t.Fatal("not within a minute:", what)
			}
		}
	}

	await("the first thread ends", func() bool {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", cmd.Process.Pid))
		return strings.Contains(string(stat), ") Z ")
	})
	if !isListed() {
		t.Error("the process counts as ended while a thread runs")
	}
	_ = in.Close()
	await("a zombie without threads counts as ended", func() bool { return !isListed() })
}
