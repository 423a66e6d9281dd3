//go:build !unix

package cluster

// ExplainOwner returns err: on this system, files have no owner that chown could change.
func ExplainOwner(_ string, err error) error { return err }
