package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// The reader chooses how many writes may wait, within these bounds.
const lowestLimit, highestLimit = 20, 100

func TestRepairOverload(t *testing.T) { testRepair(t, overload, (*repair).limitsWrites) }

func (r *repair) limitsWrites() {
	r.patiently(func(pause int) string { return r.overload(pause, 0) })
	r.t.Log("writes beyond the limit get a 429 at once, and do not happen")

	r.overload(10, requestTimeout) // the next run shows whether writes that time out still count
	r.patiently(func(pause int) string { return r.overload(pause, 0) })
	r.t.Log("the server accepts writes again when the overload is over")

	for _, bad := range []string{`{`, `{"key":"a"}`, `{"key":"` + strings.Repeat("k", maxKey+1) + `"}`} {
		for i := range highestLimit + 1 {
			if status, _ := r.request(1, "POST", "/api/write", bad); status == http.StatusTooManyRequests {
				r.explain("One client sent invalid writes, one at a time, and write %d got a 429.\n"+stopCounting, i+1)
			}
		}
	}

	r.start(2, 3)
	r.waitFor("n2 and n3 to join", func() bool { return len(r.view(2).Voters) == 3 && len(r.view(3).Voters) == 3 })
	_, followers := r.roles()
	for i := range highestLimit + 1 {
		if r.write(followers[0], "alone", "yes") == http.StatusTooManyRequests {
			r.explain("One client sent writes to a follower, one at a time, and write %d got a 429.\n"+stopCounting, i+1)
		}
	}
	leader, followers := r.roles()
	r.syncs[leader].hold()
	b := r.startBurst(followers[0], highestLimit+20)
	r.pause(followers[0], 5)
	r.syncs[leader].release()
	r.checkOutcomes(b)
	r.t.Log("forwarded writes get truthful answers, too")
}

const stopCounting = "A write must stop counting towards the limit however it ends: also if it fails, times out or is forwarded."

// overload sends too many writes while the disk stands still, which it continues to do for the time stall.
func (r *repair) overload(pause int, stall time.Duration) (complaint string) {
	r.syncs[1].hold()
	b := r.startBurst(1, highestLimit+20)
	r.pause(1, pause)
	rejected := len(b.with(http.StatusTooManyRequests))
	time.Sleep(stall)
	r.syncs[1].release()
	r.checkOutcomes(b)

	const sent = "The test held the disk, and sent %d writes. %d of them got a 429 at once, so %d were left waiting.\n"
	switch waiting := b.size - rejected; {
	case waiting > highestLimit+1: // the write that is being saved need not count
		return fmt.Sprintf(sent+"At most %d may wait. Reject the others without the loop's help, because the loop is waiting for the disk.",
			b.size, rejected, waiting, highestLimit)
	case waiting < lowestLimit:
		return fmt.Sprintf(sent+"The server should have room for at least %d.\n"+stopCounting, b.size, rejected, waiting, lowestLimit)
	}
	return ""
}

// checkOutcomes waits for the end of a burst, and compares the answers with the store.
func (r *repair) checkOutcomes(b *burst) {
	r.clients.Wait()
	rejections := 0
	r.waitFor("a write after the overload", func() bool { // it queues behind any writes that are left
		status := r.write(1, "after", "overload")
		if status == http.StatusTooManyRequests {
			r.view(1) // waits for the loop, which may be slow to work through the queue
			if rejections++; rejections > 2*highestLimit {
				r.explain("The overload is over, but a single write still gets a 429.\n" + stopCounting)
			}
		}
		return status == http.StatusOK
	})
	r.catchUp(1)
	r.compareWithStore(1, b, "The server was overloaded.")
}
