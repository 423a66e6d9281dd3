package torture

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"balsa/api/torture/internal/volatile"
)

// powerLoss is a value of [Config.Faults]. It is not among the default faults.
const powerLoss = "power"

// mountDisks serves the directories of the nodes through FUSE, if they are to lose power.
func (c *cluster) mountDisks(cfg *Config) error {
	isNamed := slices.Contains(cfg.Faults, powerLoss)
	if !isNamed && !slices.Contains(cfg.Faults, allFaults) {
		return nil
	}
	for _, m := range c.members {
		err := fmt.Errorf("it needs node %d to keep its data in {dir}", m.id)
		if dir := c.placeholders.values[placeholder{"dir", m.id}]; dir != "" {
			m.disk, err = volatile.Mount(dir)
		}
		if err != nil && isNamed {
			return fmt.Errorf("torture: cannot inject the fault %s: %w", powerLoss, err)
		} else if err != nil {
			c.withoutDisks = err
			c.unmountDisks()
			break
		}
	}
	return nil
}

// syncDisks makes all files durable. Scripts that install a store rarely sync, because Linux has
// written their files long before the store has data to lose.
func (c *cluster) syncDisks() {
	if c == nil {
		return
	}
	for _, m := range c.members {
		if m.disk != nil {
			m.disk.Sync()
		}
	}
}

func (c *cluster) hasUsedDisk(group int) bool {
	return slices.ContainsFunc(c.members, func(m *member) bool { return m.disk.WasUsedBy(group) })
}

// unmountDisks leaves it to the watchdog to try again after a failure, and to report that.
func (c *cluster) unmountDisks() {
	for _, m := range c.members {
		if m.disk != nil {
			_ = m.disk.Close()
			m.disk = nil
		}
	}
}

// errDisksUnused means that a loss of power was no more than a kill.
var errDisksUnused = errors.New("the loss of power had no effect, because no node has written to its {dir}; let the store keep its data there")

// cutPower kills all nodes directly after a write, discards what they have not synced, and
// restarts them. It does that several times. The last time, no other request is in progress: among
// concurrent requests, a sync that the store omits looks like one that is still to come.
func (r *Run) cutPower(members []*member) error {
	c, written, hadWrites := r.cluster, false, r.Load().Writes > 0
	var first sync.Once
	r.restartAfterWrites(true, func(since time.Time) {
		if c.failure() != nil {
			return
		}
		for _, m := range members {
			m.disk.PowerOff() // first, because a sync takes less time than a kill
		}
		defer r.annotate(members, "without power")()
		awaitSyncRequests(members, since)
		c.drivers.killDuring(c.hasUsedDisk, func() {
			c.sendKill(members)
			for _, m := range members {
				written = r.powerOn(m, since).Written || written
			}
		})
		c.kill(members)
		if !c.drivers.haveUsedDisks() { // the drivers of a library need no node
			first.Do(func() { r.stayDown("without power") })
		}
		if c.failure() == nil {
			c.start(members)
		}
	})
	if hadWrites && !written && c.failure() == nil {
		return errDisksUnused
	}
	return nil
}

// awaitSyncRequests tells a store that omits a sync from one that was just about to request it. No
// sync returns any more, so the wait saves no data.
func awaitSyncRequests(members []*member, since time.Time) {
	hasOmissions := func(m *member) bool { return len(m.disk.Omissions(since)) > 0 }
	for began := time.Now(); slices.ContainsFunc(members, hasOmissions) && time.Since(began) < volatile.SyncRequestTime; {
		time.Sleep(taskPause)
	}
}

// powerOn discards what a node has not synced, and records the names of these files.
func (r *Run) powerOn(m *member, since time.Time) volatile.Loss {
	omissions := m.disk.Omissions(since)
	loss, err := m.disk.PowerOn()
	if err != nil {
		r.cluster.fail(fmt.Errorf("the disk of node %d failed: %w", m.id, err))
	}
	var own unsynced
	own.add(loss, omissions)
	r.annotate([]*member{m}, lostFilesPrefix+cmp.Or(own.lost.String(), "none"))()
	for _, omitted := range own.reservations() {
		m.note(omitted.summary)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unsynced.add(loss, omissions)
	return loss
}

const lostFilesPrefix = "files that lost unsynced changes: "

// addPowerWarning says why a store that has failed after a loss of power may be correct nonetheless.
func (r *Run) addPowerWarning(report *Report) {
	if report.NodeFaults[powerLoss] > 0 && (len(report.Violations) > 0 || r.aborted.Load() || r.cluster.failure() != nil) {
		report.warnings = append(report.warnings, fmt.Sprintf(
			"the fault %s cannot see %s; if the store relies on one of these, this result does not apply", powerLoss, volatile.Unseen))
	}
}
