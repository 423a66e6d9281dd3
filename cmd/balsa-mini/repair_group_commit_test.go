package main

import (
	"fmt"
	"net/http"
	"testing"
)

func TestRepairGroupCommit(t *testing.T) { testRepair(t, groupCommit, (*repair).groupsWrites) }

func (r *repair) groupsWrites() {
	r.patiently(r.shareSync)
	r.t.Log("waiting writes share a sync, are acknowledged after it, and survive a power failure")

	r.start(2, 3)
	r.waitForVoters(1, 2, 3)
	for range 3 { // an attempt shows nothing if the leader changes at that moment
		r.holdFollowers()
	}
	r.t.Log("followers acknowledge entries only after their sync")
}

// shareSync lets writes pile up behind the sync of a first one.
func (r *repair) shareSync(pause int) (complaint string) {
	const writes, maxSyncs = 16, 4
	disk := r.syncs[1]
	disk.hold()
	defer disk.release()
	first := r.startBurst(1, 1)
	r.waitFor("the first write's sync", func() bool { return disk.oneIsHeld() || first.hasEnded() })
	synced := disk.oneIsHeld()
	others := r.startBurst(1, writes)
	r.pause(1, pause)
	if len(first.with(http.StatusOK)) > 0 {
		r.explain("A write got a 200 while the test was holding all syncs, so a power failure would lose it.\n" + syncFirst)
	}

	before := disk.count()
	disk.hold() // completes only the first sync, which began before the others were sent
	r.pause(1, 10)
	if early := len(others.with(http.StatusOK)); early > 0 && synced {
		r.explain("%d writes got a 200 before their shared sync had completed, so a power failure would lose them.\n"+syncFirst, early)
	}
	disk.release()
	r.clients.Wait()
	used, acknowledged := disk.count()-before, others.with(http.StatusOK)
	switch {
	case !synced:
		return "A single write ended without a sync. It must be synced even if no other writes follow."
	case used > maxSyncs:
		return fmt.Sprintf("%d writes arrived while the disk was busy, and then took %d syncs. They should need at most %d.\n"+
			"The server saves some entries although further writes are waiting, and could share that sync.", writes, used, maxSyncs)
	case len(acknowledged) < writes:
		return fmt.Sprintf("Only %d of %d concurrent writes got a 200. Their statuses were %v.", len(acknowledged), writes, others.statuses())
	}

	r.kill(1) // a power failure: see package testdisk
	r.start(1)
	for _, key := range acknowledged {
		if r.valueOf(1, key) == "" {
			r.explain("The write of %s got a 200, but a power failure has lost it: no sync covered its entry.\n"+syncFirst, key)
		}
	}
	return ""
}

const syncFirst = "Save the entries with pebble.Sync. Only after that, call Written and send the messages of SendAfterWrite."

// holdFollowers checks that the leader's disk alone commits nothing.
func (r *repair) holdFollowers() {
	leader, followers := r.roles()
	for _, id := range followers {
		r.syncs[id].hold()
	}
	b := r.startBurst(leader, 16)
	r.pause(leader, 15)
	if len(b.with(http.StatusOK)) > 0 {
		r.explain("A write got a 200 while the test was holding both followers' syncs, so only one of three disks had it.\n" + syncFirst)
	}
	for _, id := range followers {
		r.syncs[id].release()
	}
	r.clients.Wait()
	r.mustWrite(leader, "released", "yes")
}
