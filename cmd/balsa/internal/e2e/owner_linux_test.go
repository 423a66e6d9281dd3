package e2e

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"balsa/gossip/cluster"
	"balsa/linearizability_test/level"
)

// serviceUser is the user that owns a node, until root starts it once.
const serviceUser = 1234

// serviceHome returns a directory of serviceUser. It contains this test binary under the name balsa,
// because that user may not be allowed to reach the original.
func serviceHome(t *testing.T) string {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("this needs root, to run a program as another user")
	}
	home, err := os.MkdirTemp("/tmp", "balsa-owner-") // TMPDIR may be in a home directory that is closed to other users
	noErrors(t, err)
	t.Cleanup(func() { noErrors(t, os.RemoveAll(home)) })
	self, err := os.Executable()
	noErrors(t, err)
	noErrors(t, exec.Command("cp", self, filepath.Join(home, "balsa")).Run(), os.Chown(home, serviceUser, serviceUser))
	return home
}

func asServiceUser(t *testing.T, home, program string, args ...string) *process {
	t.Helper()
	cmd := exec.Command(filepath.Join(home, "balsa"), args...)
	cmd.Args[0], cmd.Dir = program, home
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: serviceUser, Gid: serviceUser}}
	return startCommand(t, cmd)
}

// chownAdvice returns the command in the error of a process that cannot open root's files.
func chownAdvice(t *testing.T, p *process) string {
	t.Helper()
	if code, out := p.exitCode(), p.out.String(); code != exitError || !strings.Contains(out, "belongs to user root") {
		t.Fatalf("exit code %d, want an error that names the owner: %s", code, out)
	}
	return commandIn(t, p.out.String(), "chown")
}

func TestErrorNamesOwnerOfData(t *testing.T) {
	level.CI(t)
	t.Parallel()
	home := serviceHome(t)
	n := startNode(t, 1, filepath.Join(home, "the data", "n1"))
	put(t, clientOf(t, n), "key", "value")
	backup := filepath.Join(home, "backup")
	n.follow(t, fmt.Sprintf("balsa backup %s --endpoints %s && chmod a+r %[1]s", backup, n.api))
	n.stopCleanly(t)

	for _, command := range []string{"recover", "restore " + backup} {
		chownAdvice(t, asServiceUser(t, home, "balsa", append(strings.Fields(command), "--id", "1", "--data-dir", n.dir)...))
	}
	// Root has created the directory, or has only replaced some files in it.
	for _, files := range []string{"..", ".", "log/MANIFEST-*", "log/LOCK", "log.marker", "state/MANIFEST-*"} {
		n.damage(t, "chown -R root "+files)
		n.follow(t, chownAdvice(t, asServiceUser(t, home, "balsa", n.serve(t)...)))
	}
	n.process = asServiceUser(t, home, "balsa", n.serve(t)...)
	n.waitUntilListening(t)
	wantValue(t, clientOf(t, n), "key", "value")
}

// The directory around a new data directory may be /var/lib, which must not change its owner.
func TestNoChownForDirectoryAroundMissingData(t *testing.T) {
	level.CI(t)
	t.Parallel()
	home := serviceHome(t)
	noErrors(t, os.Mkdir(filepath.Join(home, "lib"), 0o755), os.Chmod(filepath.Join(home, "lib"), 0o755))
	n := &node{id: 1, dir: filepath.Join(home, "lib", "n1"), api: anyPort, rpc: anyPort, gossip: anyPort}
	p := asServiceUser(t, home, "balsa", n.serve(t)...)
	if code, out := p.exitCode(), p.out.String(); code != exitError || strings.Contains(out, "chown") {
		t.Errorf("exit code %d: %s", code, out)
	}
}

func TestErrorOfReplicaNamesOwnerOfData(t *testing.T) {
	level.CI(t)
	t.Parallel()
	home := serviceHome(t)
	n := &node{dir: filepath.Join(home, "n1")}
	succeeds := func(p *process) {
		t.Helper()
		if code := p.exitCode(); code != exitOK {
			t.Fatalf("exit code %d: %s", code, p.out)
		}
	}
	succeeds(startProgram(t, "replica", n.dir))
	chownAdvice(t, asServiceUser(t, home, "replica", "restored", n.dir)) // root owns the source
	chownAdvice(t, asServiceUser(t, home, "replica", n.dir, "source"))   // root owns the target
	for _, files := range []string{".", "log/MANIFEST-*", "snapshot"} {
		n.damage(t, fmt.Sprintf("chown -R root %s && chmod -R go= %[1]s", files))
		n.follow(t, chownAdvice(t, asServiceUser(t, home, "replica", n.dir)))
	}
	succeeds(asServiceUser(t, home, "replica", n.dir))
}

func init() { programs["replica"] = replica }

// replica starts and stops a replica in the directory of its first argument. With a second argument, it
// restores from there instead.
func replica() {
	cfg := cluster.Config{ID: 1, DataDir: os.Args[1], RPCAddr: anyPort, GossipAddr: anyPort, Logger: slog.New(slog.DiscardHandler)}
	var err error
	if len(os.Args) > 2 {
		err = cluster.Restore(context.Background(), cfg, noState{}, os.Args[2])
	} else {
		var r *cluster.Replica
		if r, err = cluster.Replicate(context.Background(), cfg, noState{}); err == nil {
			_, err = r.Propose(context.Background(), []byte("command"))
			err = errors.Join(err, r.Close())
		}
	}
	if err != nil {
		fmt.Println(err)
		if errors.Is(err, fs.ErrPermission) {
			os.Exit(exitError)
		}
		os.Exit(exitUsage)
	}
}

type noState struct{}

func (noState) Apply([]byte) []byte            { return nil }
func (noState) MarshalBinary() ([]byte, error) { return nil, nil }
func (noState) UnmarshalBinary([]byte) error   { return nil }
