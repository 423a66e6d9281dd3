//go:build !linux

package volatile

import (
	"errors"
	"time"
)

// Disk exists only on Linux.
type Disk struct{}

var errNeedsLinux = errors.New("it needs FUSE on Linux; run the test in a virtual machine, or choose other faults")

// Available returns what this machine lacks to mount a disk.
func Available() error { return errNeedsLinux }

// Mount fails.
func Mount(dir string) (*Disk, error) { return nil, errNeedsLinux }

// Sync does nothing.
func (*Disk) Sync() {}

// PowerOff does nothing.
func (*Disk) PowerOff() {}

// WasUsedBy returns false.
func (*Disk) WasUsedBy(int) bool { return false }

// Omissions returns none.
func (*Disk) Omissions(time.Time) []Omission { return nil }

// PowerOn fails.
func (*Disk) PowerOn() (Loss, error) { return Loss{}, errNeedsLinux }

// Close does nothing.
func (*Disk) Close() error { return nil }
