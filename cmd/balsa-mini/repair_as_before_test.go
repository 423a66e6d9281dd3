package main

import (
	"fmt"
	"net/http"
)

// worksAsBefore checks what the original server does, and what no repair may break.
func (r *repair) worksAsBefore() {
	r.checkResponses()
	r.patiently(func(int) string { return r.answerTogether(1, 1) })
	r.overwriteTogether()
	r.failSync()
	r.t.Log("each request gets its own answer, and bad requests and failed syncs get no 200")

	r.start(2, 3)
	r.waitForVoters(1, 2, 3)
	r.patiently(func(int) string {
		leader, followers := r.roles()
		return r.answerTogether(followers[0], leader)
	})
	r.restoreItems()
	r.t.Log("followers forward writes, and items survive a snapshot and a power failure")

	p := r.replacePeers()
	p.syncBeforeSpeaking()
	r.t.Log("terms, votes and entries are synced before any message reveals them")
	p.failAsFollower()
	p.failAsLeader()
	r.t.Log("requests get truthful answers without a leader, without a majority, and when the leader changes")
}

// answerTogether sends writes and reads to a server while the leader's disk is busy.
func (r *repair) answerTogether(id, leader int) (complaint string) {
	r.syncs[leader].hold()
	b := r.startBurst(id, fewWrites)
	r.pause(id, 3)
	reads := map[<-chan int]int{}
	for _, route := range []string{"/api/read/", "/api/consistent_read/"} {
		reads[r.startRead(id, route+"started")] = http.StatusOK
		reads[r.startRead(id, route+"missing")] = http.StatusNotFound
	}
	r.pause(id, 3)
	r.syncs[leader].release()
	r.clients.Wait()

	story := fmt.Sprintf("Several writes and reads were sent to n%d at the same time, and n%d was the leader.", id, leader)
	r.catchUp(id)
	r.compareWithStore(id, b, story)
	for read, want := range reads {
		if got := <-read; got != want {
			return fmt.Sprintf("%s\nA read got a %d instead of a %d. Each waiting read must get its own answer.", story, got, want)
		}
	}
	if len(b.with(http.StatusOK)) < b.size {
		return fmt.Sprintf("%s\nAll writes should get a 200, but their statuses were %v.", story, b.statuses())
	}
	return ""
}

// overwriteTogether checks that concurrent writes of one key take effect in the order of their revisions.
func (r *repair) overwriteTogether() {
	r.syncs[1].hold()
	var answers [8]answer
	for i := range answers {
		r.clients.Go(func() { answers[i] = r.post(1, "shared", fmt.Sprint(i)) })
	}
	r.pause(1, 5)
	r.syncs[1].release()
	r.clients.Wait()
	r.catchUp(1)
	stored := r.stored(1, "shared")
	for i, a := range answers {
		won := stored.Value == fmt.Sprint(i)
		if a.status == http.StatusOK && (a.Revision > stored.Revision || won != (a.Revision == stored.Revision)) {
			r.explain("Several clients wrote one key at the same time. The value \"%d\" got the revision %d, and the key now has %q with revision %d.\n"+
				"Apply the entries in order, and answer each write with its own entry's index.", i, a.Revision, stored.Value, stored.Revision)
		}
	}
}

// failSync gives n1, the only server, a disk that reports errors, and then restarts it.
func (r *repair) failSync() {
	r.syncs[1].failing.Store(true)
	if r.write(1, "unsynced", "yes") == http.StatusOK {
		r.explain("A write got a 200 although the test was failing all syncs.\nWait for the sync, and pass its error to check.")
	}
	r.running[1].Kill() // unlike r.kill, this allows the server to have stopped
	r.syncs[1].failing.Store(false)
	r.start(1)
}

// restoreItems follows some writes through compaction, a snapshot and a power failure.
func (r *repair) restoreItems() {
	r.kill(3)
	r.mustWrite(1, "without", "n3")
	b := r.startBurst(1, 8)
	r.clients.Wait()
	r.compactWithoutN3()
	r.start(3)
	r.waitForLog(3, "has installed snapshot")
	r.catchUp(3)
	r.compareWithStore(3, b, "n3 missed some writes, and caught up from a snapshot, which must carry all items.")

	r.kill(1, 2, 3)
	r.start(1, 2, 3)
	for id := range r.running {
		r.catchUp(id)
		r.compareWithStore(id, b, "The servers compacted their logs and restarted, so the items must come from their databases.")
	}
}

// compactWithoutN3 writes until n1 and n2 have deleted all entries that they have now.
func (r *repair) compactWithoutN3() {
	end := max(r.view(1).LastIndex, r.view(2).LastIndex)
	r.waitFor("compaction", func() bool {
		r.startBurst(1, 8)
		r.clients.Wait()
		return min(r.view(1).FirstIndex, r.view(2).FirstIndex) > end
	})
}
