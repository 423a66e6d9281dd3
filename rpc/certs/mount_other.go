//go:build !linux

package certs

// isOnReadOnlyMount matters only in containers, which run Linux.
func isOnReadOnlyMount(string) bool { return false }
