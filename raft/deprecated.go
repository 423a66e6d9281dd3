package raft

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [ErrLeaderNotReady].
var ErrLeaderTooNew = ErrLeaderNotReady

// Deprecated: Use [ErrNoTransferTarget].
var ErrNoSuccessor = ErrNoTransferTarget

// Deprecated: Use [ErrNoLeader].
var ErrNotLeader = ErrNoLeader

// Deprecated: Use [ErrConfigurationChanged].
var ErrOtherConfiguration = ErrConfigurationChanged

// Deprecated: Use [ErrBusy].
var ErrTooMuchUncommitted = ErrBusy

// Deprecated: Use [EventNextIndexDecreased].
const EventBackedUp = EventNextIndexDecreased

// Deprecated: Use [EventTailLost].
const EventLost = EventTailLost

// Deprecated: Use [BootstrapEntry].
func FoundingEntry(c Configuration) (Entry, error) { return BootstrapEntry(c) }

// Deprecated: Use [BootstrapHardState].
func FoundingHardState() HardState { return BootstrapHardState() }

// Deprecated: Use [Core.ReadIndex], which does not depend on clocks.
func (c *Core) LeaseRead(id uint64) { c.ReadIndex(id) }

// Deprecated: SetClock has no effect. Only leases needed a clock.
func (c *Core) SetClock(now uint64) {}
