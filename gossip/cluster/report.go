package cluster

import (
	"context"
	"encoding/json"
	"time"

	"balsa/raft"
	"balsa/rpc"
)

// The safeguards need a few facts about other nodes. The server adds them to the report of its service,
// and does not take them from there: safety must not depend on a view for operators.

// report is what the safeguards of this package read. Package divergence has further fields.
type report struct {
	GossipAddr  string `json:"gossip_addr,omitempty"`
	MissingFile string `json:"missing_file,omitempty"`
	// SeedClusters are the clusters of the seeds of a node that has none itself. Other nodes send nil.
	SeedClusters []string `json:"seed_clusters,omitzero"`
}

// reportTimeout is how long a node may take to answer, in addition to the round trips.
const reportTimeout = time.Second

// completeReport adds the facts about this node to the report of the service.
func (s *Server) completeReport(ctx context.Context, ofService []byte) []byte {
	if m := s.member.Load(); s.running.Err() != nil || len(ofService) == 0 && (m == nil || m.node.Err() != nil) {
		return nil // the server is stopping or has failed, and must not look like a healthy one
	}
	own := report{GossipAddr: s.Gossip.Self().GossipAddr}
	own.MissingFile, _ = s.missingFile.Load().(string)
	if !s.joined.Load() {
		own.SeedClusters = []string{}
		for _, cluster := range s.seedClusters() {
			if !s.restored { // no leader must add a node that has data
				own.SeedClusters = append(own.SeedClusters, cluster.String())
			}
		}
	}
	encoded, _ := json.Marshal(own) // it has only strings
	facts := mergeObjects(encoded, s.divergence.Report(ctx))
	if all := mergeObjects(ofService, facts); len(all) <= rpc.MaxReport {
		return all
	}
	return facts
}

// mergeObjects returns a JSON object with the fields of both. Those of b have priority. If a is no
// object, it is left out.
func mergeObjects(a, b []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(a, &fields) != nil || json.Unmarshal(b, &fields) != nil {
		return b
	}
	merged, _ := json.Marshal(fields) // all values are valid
	return merged
}

// askReport asks another member for its report.
func (s *Server) askReport(ctx context.Context, id raft.NodeID) (report, error) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout+4*s.Transport.RoundTrip())
	defer cancel()
	return decodeReport(s.Transport.AskReport(ctx, id))
}

func decodeReport(encoded []byte, err error) (r report, _ error) {
	if err != nil || len(encoded) == 0 {
		return r, err
	}
	err = json.Unmarshal(encoded, &r)
	return r, err
}
