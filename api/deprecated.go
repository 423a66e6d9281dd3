package api

import "balsa/api/wire"

//lint:file-ignore SA1019 this file provides the deprecated names

// addFormerNames fills in the fields that older clients read.
func addFormerNames(status *wire.ClusterStatus) {
	status.LostIndex = status.RecoveryTargetIndex
}
