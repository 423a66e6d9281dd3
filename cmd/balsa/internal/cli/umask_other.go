//go:build !unix

package main

// createPrivateFiles does nothing: new files have the permissions of their directory.
func createPrivateFiles() {}
