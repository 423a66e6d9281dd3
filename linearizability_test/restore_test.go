package linearizability_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"balsa/linearizability_test/testcluster"
	"balsa/rpc/ports/portstest"
)

// restoreByMistake makes the mistakes of an operator with a backup, while a supervisor restarts every node that exits.
// No restored node may serve its outdated keys, and no write may be lost.
func (l *life) restoreByMistake() {
	for _, p := range l.voters {
		p.supervised = true
	}
	l.sample.change()
	file := l.backUp()
	l.restoreOneNode(file)
	l.restoreAllNodes(file)
	l.restoreDuringOutage(file)
}

// restoreOneNode tries to repair a node with the backup, and then replaces it, as init advises.
func (l *life) restoreOneNode(file string) {
	broken := l.anyVoter()
	others := l.votersBesides(broken)
	l.sample.change()
	l.end(killed, broken)
	l.restore(file, broken)
	l.initByMistake(broken)
	l.initByMistake(broken, others[0], others[1])
	l.end(killed, others...)
	l.sample.ask(broken)
	l.initByMistake(broken)
	l.startWith(others, others[0].Dir, others[1].Dir)
	l.startWith([]*process{broken}, l.t.TempDir())
	l.remove(broken)
	l.promote(broken)
	l.waitUntilRecovered()
}

// restoreAllNodes restores the backup three times. Two nodes then get empty directories, and their old ones.
func (l *life) restoreAllNodes(file string) {
	first, others := l.voters[0], l.voters[1:]
	old := []string{first.Dir, others[0].Dir, others[1].Dir}
	l.sample.change()
	l.end(killed, l.voters...)
	l.restore(file, l.voters...)
	for _, p := range l.voters {
		l.initByMistake(p)
	}
	l.initByMistake(l.voters...)
	l.startWith(others, l.t.TempDir(), l.t.TempDir())
	l.initByMistake(others...)
	l.startWith(others, old[1:]...)
	l.initByMistake(l.voters...)
	l.sample.change()
	l.sample.ask(first)
	l.startWith(l.voters[:1], old[0])
	l.waitUntilRecovered()
}

// restoreDuringOutage starts a restored cluster while the old one is down, which nothing can prevent. It gets an
// address that the clients do not know. The old nodes exit beside it, and must go on once it is stopped.
func (l *life) restoreDuringOutage(file string) {
	first, others := l.voters[0], l.voters[1:]
	dir, flags := first.Dir, first.Flags
	l.sample.change()
	l.end(killed, l.voters...)
	host, _, _ := net.SplitHostPort(first.API)
	hidden := &process{t: l.t, secrets: first.secrets, proxyAddress: portstest.Reserve(l.t, host), Node: first.Node}
	first.Flags = append(slices.Clone(flags), "--api-addr", hidden.proxyAddress)
	l.restoreDir(file, first)
	hidden.start()
	defer hidden.client.Close()
	testcluster.Eventually(l.t, "the restored cluster starts", func(ctx context.Context) error {
		_, err := hidden.client.Init(ctx, uint64(first.ID))
		return err
	})
	for _, p := range others {
		p.start()
	}
	l.waitFor("the old nodes to exit, or to elect a leader first", func() bool {
		return others[0].restarts > 0 && others[1].restarts > 0 || l.leader() != nil
	})
	hidden.kill()
	l.waitFor("the old nodes to go on", func() bool { return l.leader() != nil })
	first.Flags = flags
	l.startWith(l.voters[:1], dir)
	l.waitUntilRecovered()
}

func (l *life) backUp() (file string) {
	file = filepath.Join(l.t.TempDir(), "backup")
	testcluster.Eventually(l.t, "there is a backup", func(ctx context.Context) error {
		return l.waitForLeader().client.Backup(ctx, func(r io.Reader) error {
			data, err := io.ReadAll(r)
			if err != nil {
				return err
			}
			return os.WriteFile(file, data, 0o600)
		})
	})
	return file
}

// restoreDir gives a stopped node a new directory with the backup.
func (l *life) restoreDir(file string, p *process) {
	p.Dir = l.t.TempDir()
	cmd := exec.Command(testcluster.Program(l.t), "restore", file, "--id", fmt.Sprint(p.ID), "--data-dir", p.Dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("%v: %s", err, out)
	}
}

// restore starts stopped nodes with the backup, one after the other.
func (l *life) restore(file string, nodes ...*process) {
	for _, p := range nodes {
		l.restoreDir(file, p)
		l.resume(p)
	}
}

// startWith restarts nodes with the given directories.
func (l *life) startWith(nodes []*process, dirs ...string) {
	for i, p := range nodes {
		p.kill()
		p.Dir = dirs[i]
		l.resume(p)
	}
}
