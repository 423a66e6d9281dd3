//go:build !unix

package cli

// createPrivateFiles does nothing: new files have the permissions of their directory.
func createPrivateFiles() {}
