package server

import (
	"fmt"
	"log/slog"

	"balsa/api"
	"balsa/raft"
	"balsa/raft/logstore"
)

// The system limits the file descriptors of a process, which files and connections need. A node
// that has reached the limit cannot open its own files, and must exit. So each port accepts only
// as many connections as this file allows.
const (
	// otherFiles are ports, directories, write-ahead logs, and files that nodes send to each
	// other.
	otherFiles = 64
	// Other nodes may open between minPeerConnections and maxPeerConnections, and this node opens
	// half as many to them: see rpc.Limits.
	minPeerConnections, maxPeerConnections = 128, 3 * raft.MaxMembers
	maxPeerHandshakes                      = 64
	// gossipConnections is the limit of package gossip.
	gossipConnections = 64

	// minStateFiles is the lowest number of open table files that Pebble supports, and
	// maxStateFiles its default.
	minStateFiles, maxStateFiles = 80, 1000
	// maxKeptTables limits the tables that are held open in case they are deleted.
	maxKeptTables = 20_000
)

// descriptors are the limits of the parts that adapt to that of the system.
type descriptors struct {
	stateFiles      int
	maxConnections  int // from clients
	peerConnections int // from other nodes
	keptTables      int // they get the rest
}

// divideDescriptors divides the file descriptors of this process. It fails if there are too few,
// and logs a warning if clients get fewer than the setting allows.
func divideDescriptors(available, maxConnections int, log *slog.Logger) (descriptors, error) {
	fixed := otherFiles + logstore.MaxOpenFiles + minPeerConnections*3/2 + maxPeerHandshakes + gossipConnections +
		maxHealthConnections + 2*api.ReservedConnections
	if needed := fixed + minStateFiles + minConnections; available < needed {
		return descriptors{}, fmt.Errorf("the system allows this process only %d open files, and a node needs at least %d: "+
			"raise the limit with ulimit -n, or with LimitNOFILE in a systemd unit", available, needed)
	}
	d := descriptors{stateFiles: min(max((available-fixed)/2, minStateFiles), maxStateFiles)}
	d.maxConnections = min(available-fixed-d.stateFiles, maxConnections)
	rest := available - fixed - d.stateFiles - d.maxConnections
	more := min(rest/3, maxPeerConnections-minPeerConnections) // with the outgoing ones, half of the rest
	d.peerConnections = minPeerConnections + more
	d.keptTables = min(rest-more*3/2, maxKeptTables)
	if d.maxConnections < maxConnections {
		log.Warn("clients can open fewer connections than --max-connections allows, because the system limits the open files; "+
			"raise the limit with ulimit -n, or with LimitNOFILE in a systemd unit",
			"connections", d.maxConnections, "max_connections", maxConnections, "open_files", available, "needed", fixed+maxStateFiles+maxConnections)
	}
	return d, nil
}
