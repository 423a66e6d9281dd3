package overview

import (
	"fmt"

	"balsa/api/wire"
	"balsa/cmd/internal/shell"
)

// StateDiverged is the state of a node whose log conflicts with the leader's.
const StateDiverged = "diverged"

// DivergedAdvice returns the steps for a node whose log has diverged from the leader's. Each side
// may have acknowledged writes that the other lacks, so both are saved before anything else. The
// endpoints and seeds are addresses of other members, separated by commas.
func DivergedAdvice(id uint64, dataDir, savedDir, endpoints, seeds string) []wire.Advice {
	return []wire.Advice{{
		Title:   "Save the history of the other nodes",
		Text:    "This needs a majority of the voters without " + name(id) + ".",
		Command: shell.Command("balsa", "backup", fmt.Sprintf("without-node-%d.backup", id), "--endpoints", endpoints),
	}, saveDiverged(id, dataDir, savedDir), {
		Title:   "Remove " + name(id),
		Text:    fmt.Sprintf("Then start it with --seed-gossip-addrs %s. It receives the history of the other nodes.", seeds),
		Command: shell.Command("balsa", "remove", fmt.Sprint(id), "--endpoints", endpoints),
	}, {
		Title: "Turn the saved directory into a separate cluster",
		Text: "Keep the other nodes running, with their data. " +
			"Start the new cluster on loopback, with other ports and no seeds. " +
			"Compare the keys of the two, and repeat the writes that are missing.",
		Command: shell.Command("balsa", "recover", "--id", fmt.Sprint(id), "--data-dir", savedDir,
			"--i-know-data-may-be-lost"),
	}}
}

func saveDiverged(id uint64, dataDir, savedDir string) wire.Advice {
	return wire.Advice{
		Title:   fmt.Sprintf("Stop %s, and save its history", name(id)),
		Text:    "Do not delete its data: it may be the only copy of acknowledged writes.",
		Command: shell.Command("mv", dataDir, savedDir),
	}
}

// replaceDiverged returns the steps for a member whose log has diverged.
func (c *cluster) replaceDiverged(n *node) []wire.Advice {
	if !c.canChange() {
		return []wire.Advice{saveDiverged(n.ID, n.report.DataDir, n.report.SavedDir)}
	}
	return DivergedAdvice(n.ID, n.report.DataDir, n.report.SavedDir, addresses(c.leader), seed(c.leader))
}
