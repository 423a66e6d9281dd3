//go:build !unix || aix || solaris

package logstore

// lockOpenDirectory does nothing: this system has no flock.
func lockOpenDirectory(string) (unlock func(), inUse bool) { return func() {}, false }
