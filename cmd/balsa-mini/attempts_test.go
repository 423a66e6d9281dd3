package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

type edit struct{ file, old, new string }

// syncIf makes save sync only some batches.
func syncIf(condition string) []edit {
	return []edit{{"disk.go", "pebble.Sync", "&pebble.WriteOptions{Sync: " + condition + "}"}}
}

// keepSlotAfter makes the writes that end with some errors count towards the limit forever.
func keepSlotAfter(condition string) []edit {
	return []edit{
		{"http.go", "slots := make(chan struct{}, n)", ""},
		{"http.go", "var busy", "var slots = make(chan struct{}, 100); var busy"},
		{"http.go", "defer func() { <-slots }()", ""},
		{"http.go", "parseWrite(w, r)\n\tif !ok {", "parseWrite(w, r); if !ok { <-slots"},
		{"http.go", "switch index, err := s.write(c); {", "index, err := s.write(c); if !(" + condition + ") { <-slots }; switch {"},
	}
}

// passResultBack answers each write with results[slot], in which apply has left a revision, or 0 for a late copy.
func passResultBack(slot string) []edit {
	return []edit{
		{"store.go", "type store struct", "var results = map[raft.Index]raft.Index{}; type store struct"},
		{"store.go", "if s.recordRequest(", `last := session{}; get(s.db, sessionKey(c.Session), &last); result := entry.Index
			if c.Serial < last.Serial { result = 0 } else if c.Session != 0 && c.Serial == last.Serial { result = last.Revision }
			results[` + slot + "] = result; if s.recordRequest("},
		{"requests.go", "return entry.Index, err", "s.inLoop(func() { entry.Index = results[" + slot + "] }); return entry.Index, err"},
		{"http.go", "s.writeOnce(c)", "s.write(c)"},
		{"http.go", "case errors.Is(err, errStale):", "case err == nil && index == 0: err = errStale"},
	}
}

// attempts are changes to a solution: tempting mistakes, and other correct repairs, which get no complaint.
var attempts = map[string]struct {
	repair    int
	complaint string
	edits     []edit
}{
	"syncs-in-background": {groupCommit, "holding all syncs", []edit{
		{"disk.go", "check(batch.Commit(pebble.Sync))", "check(batch.Commit(pebble.NoSync)); go d.db.LogData(nil, pebble.Sync)"},
	}},
	"answers-before-shared-sync": {groupCommit, "before their shared sync", []edit{
		{"disk.go", "pebble.Sync", "&pebble.WriteOptions{Sync: len(w.Entries) < 2}"},
		{"loop.go", "s.finishReads()", "if waited > 1 { s.disk.db.LogData(nil, pebble.Sync) }; s.finishReads()"},
		{"loop.go", "s.runWaitingTasks()", "s.runWaitingTasks(); waited := len(s.writes)"},
	}},
	"syncs-before-saving": {groupCommit, "a power failure has lost it", []edit{
		{"disk.go", "check(batch.Commit(pebble.Sync))", "d.db.LogData(nil, pebble.Sync); check(batch.Commit(pebble.NoSync))"},
	}},
	"follower-speaks-first": {groupCommit, "both followers' syncs", []edit{
		{"loop.go", "if out.Write != nil {", "if s.core.Role() == raft.Follower { s.send(out.SendAfterWrite) }; if out.Write != nil {"},
	}},
	"one-result-for-the-group": {groupCommit, "result of its own entry", []edit{
		{"requests.go", "return entry.Index, err", "s.inLoop(func() { entry.Index = s.store.lastApplied() }); return entry.Index, err"},
	}},
	"syncs-only-entries":      {groupCommit, "before it had synced the new term", syncIf("len(w.Entries) > 0")},
	"syncs-entries-and-terms": {groupCommit, "before it had synced its vote", syncIf("len(w.Entries) > 0 || w.HardState.CurrentTerm != d.hardState().CurrentTerm")},
	"saves-term-only-with-entries": {groupCommit, "has forgotten", []edit{
		{"disk.go", "set(batch, hardStateKey, w.HardState)", "batch.LogData(nil, nil); if len(w.Entries) > 0 { set(batch, hardStateKey, w.HardState) }"},
	}},
	"candidate-speaks-first": {groupCommit, "its vote for itself", []edit{
		{"loop.go", "if out.Write != nil {", "if s.core.Role() == raft.Candidate { s.send(out.SendAfterWrite) }; if out.Write != nil {"},
	}},
	"forgets-truncation": {groupCommit, "TruncateFrom", []edit{{"disk.go", "w.TruncateFrom != 0", "false"}}},
	"ignores-failed-sync": {groupCommit, "failing all syncs", []edit{
		{"disk.go", "check(batch.Commit(pebble.Sync))", "check(d.db.ApplyNoSyncWait(batch, pebble.Sync)); batch.SyncWait()"},
	}},
	"answers-by-index": {groupCommit, "replaced their entries", []edit{{"requests.go", "done <- errReplaced", "done <- nil"}}},
	"fails-group-when-deposed": {groupCommit, "has happened anyway", []edit{
		{"requests.go", "if entry.Index > s.store.lastApplied() {", `if entry.Index > s.store.lastApplied() {
			if s.core.Role() != raft.Leader { done <- errReplaced; delete(s.writes, entry) }`},
	}},
	"ignores-error-of-propose": {groupCommit, "must get a 503", []edit{{"requests.go", "return index, err", "if notLeader != nil { err = nil }; return index, err"}}},
	"reads-before-applying":    {groupCommit, "its read index", []edit{{"requests.go", " && read.index <= s.store.lastApplied()", ""}}},
	"blocks-after-timeout":     {groupCommit, "no response for a minute", []edit{{"requests.go", "make(chan error, 1)\n\tvar entry", "make(chan error); var entry"}}},
	"syncs-only-changes":       {groupCommit, "", syncIf("len(w.Entries) > 0 || w.Reset != nil || w.HardState != d.hardState()")},
	"waits-for-company":        {groupCommit, "", []edit{{"loop.go", "default:", "case <-time.After(time.Millisecond):"}}},
	"saves-in-a-goroutine": {groupCommit, "", []edit{
		{"loop.go", "ticks := time.Tick(tick)", "ticks, saving := time.Tick(tick), false"},
		{"loop.go", "s.runWaitingTasks()", "if saving { continue }"},
		{"loop.go", "case envelope := <-s.inbox:", "case envelope := <-map[bool]chan Envelope{false: s.inbox}[saving]:"},
		{"loop.go", "s.carryOut(out)\n\t\t}", `if out.Write == nil { s.carryOut(out); continue }
			saving = true
			go func() { s.disk.save(out.Write); s.inLoop(func() { s.carryOut(out); saving = false }) }()
			break }
			if saving { continue }`},
		{"loop.go", "s.disk.save(out.Write)\n", "\n"},
	}},
	"renames-deliver": {groupCommit, otherMessages, []edit{
		{"network.go", "Peer) Deliver", "Peer) Post"}, {"network.go", "Peer.Deliver", "Peer.Post"}, {"snapshot.go", "Peer.Deliver", "Peer.Post"},
	}},
	"small-groups-sent-early": {groupCommit, "", []edit{
		{"loop.go", "range 100", "range 5"},
		{"loop.go", "s.send(out.Send)\n", "\n"},
		{"loop.go", "if out.Write != nil {", "s.send(out.Send); if out.Write != nil {"},
	}},

	"rejects-and-goes-on": {overload, "has happened anyway", []edit{
		{"http.go", "fail(w, busy,", "c, _ := parseWrite(w, r); go s.write(c); fail(w, busy,"},
		{"http.go", "func limit(", "func (s *server) limit("},
		{"http.go", "limit(30", "s.limit(30"},
	}},
	"rejects-after-timeout":     {overload, "has happened anyway", []edit{{"http.go", "fail(w, outcomeUnknown,", "fail(w, busy,"}}},
	"keeps-slots":               {overload, "must stop counting", []edit{{"http.go", "defer func() { <-slots }()", ""}}},
	"keeps-slot-without-leader": {overload, "must stop counting", keepSlotAfter("errors.As(err, new(*raft.NotLeaderError))")},
	"keeps-slot-if-replaced":    {overload, "must stop counting", keepSlotAfter("err == errReplaced")},
	"keeps-slot-if-invalid":     {overload, "sent invalid writes", append(keepSlotAfter("false"), edit{"http.go", "!ok { <-slots", "!ok {"})},
	"busy-without-leader":       {overload, "must get a 503", []edit{{"http.go", "fail(w, noLeader,", "fail(w, busy,"}}},
	"limits-reads-too": {overload, "", []edit{
		{"http.go", "limit(30, s.handleWrite)", "s.handleWrite"},
		{"http.go", "(address, router)", "(address, limit(30, router.ServeHTTP))"},
	}},
	"limits-forwarded-writes-too": {overload, "", []edit{
		{"http.go", "slots := make(chan struct{}, n)", ""},
		{"http.go", "var busy", "var slots = make(chan struct{}, 20); var busy"},
		{"http.go", "case errors.Is(err, errUnknown):", `case err != nil && err.Error() == "busy": fail(w, busy, ""); case errors.Is(err, errUnknown):`},
		{"network.go", "switch index, err :=", `select { case slots <- struct{}{}: defer func() { <-slots }(); default: reply.Refusal = "busy"; return nil }
			time.Sleep(10 * time.Millisecond) // as on a busy machine
			switch index, err :=`},
	}},
	"loses-refusal": {overload, "no longer leads", []edit{{"network.go", `reply.Refusal != ""`, `reply.Refusal == "busy"`}}},
	"reports-limit": {overload, "", []edit{{"http.go", `"role":`, `"write_limit": 30, "role":`}}},
	"lowest-limit":  {overload, "", []edit{{"http.go", "limit(30", "limit(20"}}},
	"throttle-of-chi": {overload, "", []edit{
		{"http.go", `Post("/api/write", limit(30, s.handleWrite))`, `With(middleware.Throttle(100)).Post("/api/write", s.handleWrite)`},
		{"http.go", "import (", `import ("github.com/go-chi/chi/v5/middleware"`},
	}},

	"restart-forgets": {retries, "Then the server restarted", []edit{
		{"store.go", "s := &store{db: db}", `s := &store{db: db}; db.DeleteRange([]byte("session/"), []byte("session0"), nil)`},
	}},
	"record-in-own-batch": {retries, "Put both in one batch", []edit{
		{"session.go", "set(batch, sessionKey(", "batch = s.db.NewBatch(); defer batch.Commit(pebble.Sync); set(batch, sessionKey("},
	}},
	"snapshot-forgets":         {retries, "a snapshot must carry them", []edit{{"snapshot.go", "envelope.Sessions = allSessions(view)", ""}}},
	"snapshot-loses-revisions": {retries, "must carry all items", []edit{{"snapshot.go", "set(batch, itemKey(it.Key), it)", "it.Revision = snapshot.Last.Index; set(batch, itemKey(it.Key), it)"}}},
	"one-result-for-all":       {retries, "result of its own entry", passResultBack("0")},
	"passes-result-back":       {retries, "", passResultBack("entry.Index")},
	"failed-lookup-is-refusal": {retries, "has happened anyway", []edit{{"session.go", "return 0, errUnknown", "return 0, errReadFailed"}}},
	"ignores-error-of-write":   {retries, "must get a 503", []edit{{"session.go", "err != nil || c.Session == 0", "c.Session == 0"}}},
	"forwards-every-write-again": {retries, "forwarded it again", []edit{
		{"requests.go", "return s.forward(", "if index, err := s.forward(notLeader.Leader, data); err != errUnknown { return index, err }; return s.forward("},
	}},
	"forwards-sessions-again": {retries, "", []edit{
		{"http.go", "switch index, err := s.writeOnce(c); {", `index, err := s.writeOnce(c)
			if err == errUnknown && c.Session != 0 { if again, failure := s.writeOnce(c); failure == nil { index, err = again, nil } }
			switch {`},
	}},
	"remembers-failure": {retries, "retry of a failed write", []edit{
		{"session.go", "var errStale", "var failed sync.Map; var errStale"},
		{"session.go", `"fmt"`, `"fmt"; "sync"`},
		{"session.go", "if index, err :=", "if _, ok := failed.Load(c); ok { return 0, errReplaced }; if index, err :="},
		{"session.go", "return index, err", "if err == errReplaced && c.Session != 0 { failed.Store(c, err) }; return index, err"},
	}},
	"no-result-is-refusal": {retries, "only honest answer", []edit{{"requests.go", "done <- errUnknown", "done <- errReplaced"}}},
	"checks-on-arrival": {retries, "Check when its entry is applied", []edit{
		{"session.go", "c.Serial <= last.Serial", "c.Serial < last.Serial"},
		{"session.go", "if index, err := s.write(c); err != nil || c.Session == 0 {\n\t\treturn index, err", "if c.Session == 0 { return s.write(c)"},
		{"session.go", "if last.Serial != c.Serial {", "if last.Serial < c.Serial { return s.write(c) } else if last.Serial > c.Serial {"},
	}},
}

func TestAttemptsGetTheRightVerdict(t *testing.T) {
	level.CI(t)
	for name, attempt := range attempts {
		t.Run(name, func(t *testing.T) {
			dir := solvedCopy(t, attempt.repair)
			for _, e := range attempt.edits { // for every change, to notice at once that an edit is out of date
				file := filepath.Join(dir, e.file)
				text := readText(t, file)
				if strings.Count(text, e.old) != 1 {
					t.Fatalf("%s must contain %q once", e.file, e.old)
				}
				check(os.WriteFile(file, []byte(strings.Replace(text, e.old, e.new, 1)), 0o644))
			}
			level.Night(t)
			judge(t, attempt.repair, dir, attempt.complaint)
		})
	}
}
