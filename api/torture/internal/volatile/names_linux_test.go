package volatile

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// perform runs steps such as "write a; sync a; rename a b".
func perform(steps string, tell func(string) string) {
	for step := range strings.SplitSeq(steps, "; ") {
		switch f := strings.Fields(step); f[0] {
		case "write":
			write(f[1], unix.O_WRONLY|unix.O_APPEND, "text")
		case "sync":
			syncPath(f[1])
		case "mkdir":
			check(os.Mkdir(f[1], 0o700))
		case "link":
			check(os.Link(f[1], f[2]))
		case "rename":
			check(os.Rename(f[1], f[2]))
		case "remove":
			check(os.Remove(f[1]))
		case "start":
			tell("sync")
		default:
			tell(f[0])
		}
	}
}

func TestOmittedSyncsAreNamed(t *testing.T) {
	tell := mount(t)
	for steps, want := range map[string][]Omission{
		"write log; sync log; sync .": nil,
		"write log; sync log":         {{Created, "log"}},
		"write log; start; sync log":  {{Created, "log"}},
		"write log; sync log; on":     nil,
		"write pid":                   nil,

		"write new; sync new; rename new vote; sync .":  nil,
		"write new; rename new vote; sync vote; sync .": nil,
		"write new; sync new; sync .; rename new vote":  {{Renamed, "vote"}},
		"write new; rename new vote; sync .":            {{NeverSynced, "vote"}},
		"write new; rename new vote":                    {{Renamed, "vote"}, {NeverSynced, "vote"}},
		"write new; rename new config; start":           nil,

		"write vote; sync vote; write new; rename new vote; sync .":                        {{NeverSynced, "vote"}},
		"write new; rename new vote; write new; sync new; rename new vote; sync .":         nil,
		"write new; sync new; link new mail; remove new":                                   {{Created, "mail"}},
		"write journal; sync journal; sync .; remove journal":                              {{Deleted, "journal"}},
		"write obsolete; sync obsolete; sync .; remove obsolete; request":                  nil,
		"write journal; sync journal; sync .; remove journal; write journal":               {{Deleted, "journal"}},
		"write journal; sync journal; sync .; remove journal; sync .; write journal":       nil,
		"write temporary; sync temporary; remove temporary; write pid; sync .; remove pid": nil,

		"mkdir wal; write wal/1; sync wal/1; sync wal; sync .":                           nil,
		"mkdir wal; write wal/1; sync wal/1; sync wal":                                   {{Created, "wal"}},
		"mkdir wal; write wal/1; sync wal/1; sync .":                                     {{Created, "wal/1"}},
		"mkdir new; write new/1; sync new/1; rename new wal; sync .":                     {{Created, "wal/1"}},
		"mkdir old; write old/1; sync old/1; sync old; remove old/1; remove old; sync .": nil,

		"off; write new; rename new vote":                                          nil,
		"mkdir tmp; sync .; write tmp/new; sync tmp/new; off; rename tmp/new vote": nil,
	} {
		perform(steps, tell)
		if got := tell("omissions"); got != fmt.Sprint(want) {
			t.Errorf("%s: %s, want %v", steps, got, want)
		}
		tell("on")
		for _, entry := range must(os.ReadDir(".")) {
			check(os.RemoveAll(entry.Name()))
		}
	}
}

func TestSyncThatPowerInterruptsIsNotOmitted(t *testing.T) {
	tell := mount(t)
	dir := must(os.Open("."))
	defer dir.Close()
	perform("write log; sync log; off", tell)
	synced := make(chan error)
	go func() { synced <- dir.Sync() }()
	for deadline := time.Now().Add(time.Minute); tell("omissions") != "[]"; {
		if time.Now().After(deadline) {
			t.Error("the sync does not count")
			break
		}
	}
	if tell("on"); <-synced == nil {
		t.Error("the sync succeeded")
	}
}

// The store renames two files, and would then sync their directory.
func TestRecentChangeOfBlockedStoreIsNotOmitted(t *testing.T) {
	l := newNameLog()
	l.rename("a.new", "a", false)
	l.powerOff()
	l.beginSync("b.new", false)
	for age, want := range map[time.Duration]int{0: 0, 2 * SyncRequestTime: 1} {
		if got := l.omissions(l.renamed["a"].Add(age)); len(got) != want {
			t.Errorf("%v after the rename: %v", age, got)
		}
	}
}

func TestFilesThatLoseDataAreNamed(t *testing.T) {
	tell := mount(t)
	perform("write kept; sync kept; mkdir a; write a/new; rename a/new a/log; rename a b; write gone; remove gone; write c; link c d; remove c", tell)
	write("lock", unix.O_WRONLY, "", func(fd int) error { return unix.Ftruncate(fd, 0) })
	if lost := tell("on"); lost != "[b/log d]" {
		t.Error(lost)
	}
}
