//go:build unix

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"balsa/cmd/internal/shell"
	"balsa/linearizability_test/level"
)

// fencedCommand is a line of a job, with its exit code and a part of its output.
type fencedCommand struct {
	line string
	code int
	text string
}

func (c fencedCommand) check(t *testing.T, p *process) {
	t.Helper()
	if code := p.exitCode(); code != c.code || !strings.Contains(p.out.String(), c.text) {
		t.Errorf("%s: exit code %d, output %q; want %d and %q", c.line, code, p.out, c.code, c.text)
	}
}

// manyKeys prints an export that needs three batches.
const manyKeys = `seq 2500 | sed 's|.*|{"key":"many/&","value":"v"}|'`

func TestFencedCommandsKeepTheirResults(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, other := aloneNode(t), aloneNode(t)
	const remedy = "--if-held=false"
	for _, c := range []fencedCommand{
		{"balsa put a 1 --retry && balsa get a", exitOK, "1"},
		{"balsa put a 2 --if-revision 0", exitConflict, "already exists"},
		{"balsa del a --if-revision 1", exitConflict, "revision"},
		{"balsa del a --retry", exitOK, "ok, revision"},
		{"balsa del a", exitNotFound, `key not found: "a"`},
		{"balsa del a --if-revision 1", exitConflict, "not exist"},
		{`balsa txn --if "$BALSA_LOCK" --put a=1 --put b=2`, exitOK, "ok, revision"},
		{"balsa txn --if a@0 --delete b", exitConflict, "already exists"},
		{manyKeys + " | balsa import -", exitOK, "keys written: 2500"},
		{"balsa del --prefix many/", exitOK, "keys deleted: 2500"},
		{"balsa put a 1 --ttl 1m", exitUsage, remedy},
		{`echo '{"key":"c","value":""} {"key":"d","value":"","ttl":"1m"}' | balsa import -`, exitUsage, remedy},
		{"balsa get c", exitNotFound, ""},
		{"balsa put a 1 --ttl 1m " + remedy, exitOK, "ok, revision"},
		{`echo '{"else":[{"op":"delete","key":"a"}]}' | balsa txn -`, exitUsage, remedy},
		{"balsa put a 1 --endpoints " + other.api, exitConflict, remedy},
		{"balsa del --prefix a --endpoints " + other.api, exitConflict, remedy},
		{"balsa put a 1 --endpoints " + other.api + " " + remedy, exitOK, "ok, revision"},
		{"echo {} | balsa txn -", exitError, "is empty"},
		{"balsa txn --if leader@1 --put a=1", exitConflict, "balsa: http"}, // not "the lock is lost"
		{manyKeys + " | sed s/many/leader/ | balsa import - && balsa del --prefix leader",
			exitOK, "keys deleted: 2500"},
		{manyKeys + " | balsa lock 'many/a&b=@1' -- balsa lock inner -- balsa import -", exitOK, "keys written: 2500"},
		{"balsa lock many/ -- balsa lock inner -- balsa del --prefix many/", exitOK, "keys deleted: 2500"},
		{"balsa lock inner -- balsa put leader new", exitError, "another key"},
		{"balsa put leader new", exitError, "another key"},
		{"balsa txn --put leader=new", exitError, "another key"},
		{`echo '{"key":"leader","value":"new"}' | balsa import -`, exitError, "another key"},
	} {
		c.check(t, start(t, "elect", "leader", "old", "--wait", "1m", "--endpoints", n.api, "--", "sh", "-c", c.line))
	}
}

func TestJobWritesNothingOnceItsLockIsLost(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	lost, _ := runBalsa(t, "lock", "lock", "--endpoints", n.api, "--", "printenv", "BALSA_LOCK")
	run := func(c fencedCommand) {
		t.Helper()
		c.check(t, startProgram(t, "env", "BALSA_LOCK="+strings.TrimSpace(lost), "BALSA_ENDPOINTS="+n.api,
			"BALSA_LOCK_CLUSTER="+n.cluster(t), "sh", "-c", c.line))
	}
	n.write(t, "", "txn", "--put", "app/a=next", "--put", "app/b=next")
	before, _, _ := n.balsa(t, "", "export")
	for _, line := range []string{
		"balsa put app/a late",
		"balsa put app/a late --retry",
		"balsa del app/a",
		"balsa del app/absent",
		"balsa del --prefix app/",
		"balsa del --prefix app/a",
		"balsa txn --put app/a=late --delete app/b",
		`echo '{"key":"app/a","value":"late"}' | balsa import -`,
		manyKeys + " | balsa import -",
	} {
		run(fencedCommand{line, exitConflict, "the lock is lost"})
		run(fencedCommand{"balsa lock inner -- " + shell.Command("sh", "-c", line), exitConflict, "the lock is lost"})
	}
	elsewhere := "balsa lock far --endpoints " + aloneNode(t).api + " -- "
	run(fencedCommand{elsewhere + "balsa put app/a far", exitOK, "ok, revision"})
	run(fencedCommand{elsewhere + "balsa lock near --endpoints " + n.api + " -- balsa put app/a late",
		exitConflict, "the lock is lost"})
	if after, _, _ := n.balsa(t, "", "export"); after != before {
		t.Errorf("the keys were %q, and are %q", before, after)
	}
	run(fencedCommand{"balsa put app/a late --if-held=false", exitOK, "ok, revision"})
	run(fencedCommand{"BALSA_LOCK= balsa lock inner -- balsa put app/a inner", exitOK, "ok, revision"})
	run(fencedCommand{"balsa register web --address a:1 -- balsa services", exitOK, "a:1"})
	run(fencedCommand{"balsa register web --address a:1 -- balsa del app/a", exitConflict, "the lock is lost"})
}

// A job follows its cluster through a restore, which ends its lock.
func TestOuterLockFencesAfterRestore(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	job, _ := runBalsa(t, "lock", "outer", "--wait", "1m", "--endpoints", n.api, "--", "sh", "-c", "env | grep ^BALSA_")
	n.restartWith(t, n.restoredDir(t))
	const line = "balsa lock inner --wait 1m -- balsa put a late"
	late := startProgram(t, "env", append(strings.Fields(job), "sh", "-c", line)...)
	fencedCommand{line, exitConflict, "the lock is lost"}.check(t, late)
}

func TestFencedDeleteOfBusyKey(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	c := clientOf(t, n)
	put(t, c, "busy", "")
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()
	writing.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = c.Put(ctx, []byte("busy"), fmt.Append(nil, i))
		}
	})
	const line = "balsa del busy --timeout 1m"
	job := start(t, "lock", "lock", "--endpoints", n.api, "--", "sh", "-c", line)
	fencedCommand{line, exitOK, "ok, revision"}.check(t, job)
}
