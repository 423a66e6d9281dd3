package server

// The names that two metrics had in release 743903b.
var (
	formerLogMarkerSyncs = desc("log_witness_syncs_total", "Deprecated: use balsa_log_marker_syncs_total.")
	formerRPCRefused     = desc("rpc_refused_connections_total", "Deprecated: use balsa_rpc_rejected_connections_total.")
)
