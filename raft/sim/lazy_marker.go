package sim

import "balsa/raft"

// Lazy tail markers. A write that only appends entries of the same term is complete before its
// marker is synced. A crash of the process leaves such a marker as it is, but a power failure
// takes it back to its last sync. It then lacks entries that the server has acknowledged, until
// the server starts again.
//
// If the disk loses these entries in the meantime, nothing on it shows the loss. As with an old
// copy of a whole directory, the simulator lets that happen only if the cluster does not need them.

// lazyMarkerKind is the name of the kind of fault.
const lazyMarkerKind = "lazy-marker"

// lazyMarkerDelay is the time after which a lazy marker is synced.
const lazyMarkerDelay = 5 * oneTick

// lazyMarker is what a power failure would leave of a lazy tail marker.
type lazyMarker struct {
	// synced is the content on the disk until syncsAt.
	synced  raft.EntryID
	syncsAt Time
	// behind is true after a power failure has taken the marker back.
	behind bool
}

// writeMarker is called before a write is applied to the disk.
func (n *node) writeMarker(w *raft.Write) {
	d := &n.disk
	last := len(w.Entries) - 1
	onlyGrows := last >= 0 && w.Entries[last].ID() == w.Marker && w.Marker.Term == d.marker.Term &&
		!older(w.Marker, d.marker) && w.HardState == d.hardState
	switch {
	case !onlyGrows:
		d.lazy = lazyMarker{}
	case n.w.now >= d.lazy.syncsAt:
		d.lazy = lazyMarker{synced: d.marker, syncsAt: n.w.now + lazyMarkerDelay}
	}
	d.marker = w.Marker
}

// loseUnsyncedMarker decides whether a crash is a power failure that takes a lazy marker back.
func (n *node) loseUnsyncedMarker() {
	d := &n.disk
	unsynced := n.w.now < d.lazy.syncsAt && older(d.lazy.synced, d.marker)
	if unsynced && n.flag(choiceMarkerUnsynced, func() bool { return n.w.faults.lazyMarker && n.w.lazyRandom.coin() }) {
		n.w.note(n, "its lazy tail marker goes back from %s to %s", d.marker, d.lazy.synced)
		d.marker, d.lazy.behind = d.lazy.synced, true
	}
}

// mayLoseUnmarked reports whether the disk may lose entries, although its marker may not cover
// all that the server has acknowledged.
func (n *node) mayLoseUnmarked() bool { return !n.disk.lazy.behind || n.w.oracle.isRedundant(n) }
