package main

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
)

func TestRepairRetries(t *testing.T) { testRepair(t, retries, (*repair).recognizesRetries) }

func (r *repair) recognizesRetries() {
	first := r.aliceThenBob("12-9")
	r.retry(first, "", "The store must recognize the session and the serial number, and only repeat its first answer.")
	r.aliceThenBob("13-9")
	latest := r.aliceThenBob("12-10")
	if status, _ := r.sendAsAlice(1, first.id); status != http.StatusConflict || r.valueOf(1, keyOf(first.id)) != "bob" {
		r.explain("A late copy of request 12-9 arrived after 12-10. It must get a 409, and leave Bob's value alone.\n"+
			"It got a %d, and the value is now %q.", status, r.valueOf(1, keyOf(first.id)))
	}
	r.retry(latest, "Then a late copy of request 12-9 got a 409. ", "A refused request must leave the session's record alone.")
	r.t.Log("a retry gets the first answer, and a late copy is refused")

	status, _ := r.sendAsAlice(1, "15-1")
	r.kill(1)
	r.start(1)
	if r.valueOf(1, keyOf("15-1")) != "alice" {
		r.explain("Request 15-1 got a %d just before a power failure, and its value is gone.\n"+
			"If the session's record survives without the item, the restarted server takes the entry for a retry. Put both in one batch.", status)
	}
	r.retry(latest, "Then the server restarted. ", storeSessions)
	r.t.Log("sessions survive a restart")

	r.start(2, 3)
	r.waitForVoters(1, 2, 3)
	r.retry(latest, "Then two servers joined. ", "Every server must check and record the request when it applies the entry, and a follower must pass on the first answer.")
	if status, _ := r.sendAsAlice(2, first.id); status != http.StatusConflict {
		r.explain("A late copy of request 12-9 was sent to n2, and got a %d. A forwarded write must get the 409, too.", status)
	}
	for session := 20; session < 23; session++ { // an attempt shows nothing if the leader changes at that moment
		r.sendTwoCopiesAtOnce(fmt.Sprint(session, "-1"))
	}
	r.t.Log("a retry may go to any server, even before the first copy has been applied")

	r.kill(3)
	missed := []aliceWrite{r.aliceThenBob("12-15"), r.aliceThenBob("14-1")}
	r.compactWithoutN3()
	r.start(3)
	r.waitForLog(3, "has installed snapshot")
	for _, w := range missed {
		r.retry(w, "n3 missed both writes, and caught up from a snapshot. ", "Sessions are part of the state, so a snapshot must carry them.")
	}
	r.t.Log("sessions survive a snapshot")

	// n3 gets an entry that n2 lacks, so it wins the next election, and answers from its own records.
	r.kill(2)
	r.mustWrite(3, "without", "n2")
	r.kill(1, 3)
	r.start(2, 3)
	for _, w := range missed {
		r.retry(w, "Then n2 compacted its log, n3 installed a snapshot, and both restarted. ", storeSessions)
	}
	r.t.Log("sessions survive a restart after their entries have been deleted")
}

const storeSessions = "A restart does not apply the whole log again. Store each session's record in the same batch as the items."

// aliceWrite is a write that has succeeded.
type aliceWrite struct {
	id       string // its Idempotency-Key
	revision int
}

// keyOf gives each request its own key, so that a delayed write cannot disturb a later check.
func keyOf(id string) string { return "owner-" + id }

// attemptAsAlice sends one copy of a request.
func (r *repair) attemptAsAlice(server int, id string) (status, revision int) {
	a := r.post(server, keyOf(id), "alice", "Idempotency-Key", id)
	return a.status, a.Revision
}

// sendAsAlice sends copies of a request until one gets a final answer. It gives up on a server that
// keeps failing this request, although other writes succeed in between.
func (r *repair) sendAsAlice(server int, id string) (status, revision int) {
	temporary := []int{notSent, noResponse, http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout}
	for range 10 {
		if status, revision = r.attemptAsAlice(server, id); !slices.Contains(temporary, status) {
			break
		}
		r.mustWrite(server, "available", "yes")
	}
	return status, revision
}

// aliceThenBob sends a new request of Alice's. Bob then overwrites her value, without a session.
func (r *repair) aliceThenBob(id string) aliceWrite {
	status, revision := r.sendAsAlice(1, id)
	if value := r.valueOf(1, keyOf(id)); status != http.StatusOK || value != "alice" {
		r.explain("Request %s has the highest serial number of its session so far, so it must be executed.\n"+
			"But it got a %d, and its key has the value %q.", id, status, value)
	}
	if stored := r.stored(1, keyOf(id)); stored.Revision != revision {
		r.explain("Request %s got the revision %d, but a read of its key reports %d.\n"+ownResult, id, revision, stored.Revision)
	}
	r.mustWrite(1, keyOf(id), "bob")
	if r.valueOf(1, keyOf(id)) != "bob" {
		r.explain("A write without an Idempotency-Key got a 200, but had no effect. It belongs to no session, and must always be executed.")
	}
	return aliceWrite{id, revision}
}

// retry repeats Alice's write through each server, and checks each server's own store.
func (r *repair) retry(w aliceWrite, meanwhile, advice string) {
	story := fmt.Sprintf("Alice wrote a key with the Idempotency-Key %s, and Bob overwrote it.\n%s", w.id, meanwhile)
	for server := range r.running {
		status, revision := r.sendAsAlice(server, w.id)
		for id := range r.running {
			if r.valueOf(id, keyOf(w.id)) != "bob" {
				r.explain("%sAlice retried, and n%d executed her write again, which undid Bob's.\n%s", story, id, advice)
			}
		}
		if status != http.StatusOK || revision != w.revision {
			r.explain("%sAlice retried, and n%d answered %d with revision %d. Her first answer was 200 with revision %d.\n%s",
				story, server, status, revision, w.revision, advice)
		}
	}
}

// sendTwoCopiesAtOnce holds the followers' disks, so that the leader gets the retry before it can apply the first copy.
func (r *repair) sendTwoCopiesAtOnce(id string) {
	leader, followers := r.roles()
	for _, follower := range followers {
		r.syncs[follower].hold()
	}
	var statuses, revisions [2]int
	for i := range 2 {
		r.clients.Go(func() { statuses[i], revisions[i] = r.attemptAsAlice(leader, id) })
	}
	r.pause(leader, 5)
	var late int // a request that fails, and is applied together with the two copies
	r.clients.Go(func() { late, _ = r.attemptAsAlice(leader, "12-9") })
	r.pause(leader, 5)
	for _, follower := range followers {
		r.syncs[follower].release()
	}
	r.clients.Wait()
	if late == http.StatusOK || slices.Contains(statuses[:], http.StatusConflict) {
		r.explain("Two copies of a new request and a late copy of request 12-9 were in progress together. They got %v and %d.\n"+
			"The late copy must get a 409, and the others must not. "+ownResult, statuses, late)
	}
	if statuses == [2]int{http.StatusOK, http.StatusOK} && revisions[0] != revisions[1] {
		r.explain("Two copies of a request reached the leader before either was applied, and got the revisions %d and %d.\n"+
			"A check when the request arrives is not enough. Check when its entry is applied.", revisions[0], revisions[1])
	}
}
