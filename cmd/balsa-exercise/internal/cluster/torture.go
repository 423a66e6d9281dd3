package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"balsa/cmd/internal/child"
	"balsa/cmd/internal/course/node"
	"balsa/cmd/internal/shell"
	"balsa/kv/history"
	"balsa/raft/platform"
)

// maxRate limits the operations per second. A server may have no snapshots, and may repair a
// log one entry at a time, so the logs must stay short.
const maxRate = 300

// reportPrefix begins the names of the files that torture writes.
const reportPrefix = "balsa-torture."

// runTorture runs balsa torture on a new cluster. flags are further flags of that command.
func runTorture(ctx context.Context, program, dir string, flags []string) error {
	if err := removeReports(dir); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // it ends with the process, because nothing interrupts its read
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	// Building the checker into this program would add 14 MB of modules to the release archive.
	checker, self := cmp.Or(os.Getenv("_BALSA_PROGRAM"), "balsa"), shell.Command(program)
	cmd := exec.CommandContext(ctx, checker, append([]string{
		"torture", "--node", "exec " + self + " node {id} {dir} {api} {rpc} {proxy1} {proxy2} {proxy3}", "--nodes", fmt.Sprint(nodes),
		"--driver", "exec " + self + " driver {api1} {api2} {api3}", "--rate", fmt.Sprint(maxRate),
	}, flags...)...)
	cmd.Dir, cmd.Cancel = dir, func() error { return platform.Terminate(cmd.Process) }
	fmt.Printf("\nClients write and read while the nodes are killed, paused and cut off. This takes about a\nminute. The files that are named below are in %s\n\n", dir)
	ended := make(chan error)
	if err := child.Start(cmd, func(line string) { fmt.Println(line) }, func(err error) { ended <- err }); err != nil {
		return fmt.Errorf("%w: run this command as balsa exercise torture", err)
	}
	if err := <-ended; err != nil {
		return explainFailure(dir, cmd.ProcessState.ExitCode())
	}
	return nil
}

// removeReports removes the files of the last run, which could be taken for those of this one.
func removeReports(dir string) error {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if strings.HasPrefix(file.Name(), reportPrefix) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, file.Name())))
		}
	}
	return err
}

// explainFailure returns errWrong if the server is to blame for an exit code of torture. For
// torture, a node that ends by itself only means that there is no result.
func explainFailure(dir string, code int) error {
	for id := 1; id <= nodes; id++ {
		log, _ := os.ReadFile(filepath.Join(dir, fmt.Sprintf("%snode%d.log", reportPrefix, id))) // the node may never have started
		if _, rest, failed := strings.Cut(string(log), "\n"+node.ServerErrorPrefix); failed {
			line, _, _ := strings.Cut(rest, "\n")
			fmt.Printf("\nn%d| %s%s\n", id, node.ServerErrorPrefix, history.Printable(line))
			return errWrong
		}
	}
	if code == exitWrong {
		fmt.Println("\nYour store has lost a write, or has given answers that no single server could have given.")
		return errWrong
	}
	return errors.New("there is no result, for the reason above; if your server passes all stages, try again when the machine is less busy")
}
