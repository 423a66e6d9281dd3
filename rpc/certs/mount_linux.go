package certs

import "syscall"

func isOnReadOnlyMount(path string) bool {
	const readOnly = 1 // ST_RDONLY in statfs(2)
	var mount syscall.Statfs_t
	return syscall.Statfs(path, &mount) == nil && mount.Flags&readOnly != 0
}
