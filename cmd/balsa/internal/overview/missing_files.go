package overview

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"balsa/api/wire"
	"balsa/cmd/internal/shell"
)

// RescueCommand returns the command that saves the data of a node whose files are missing. Without
// stale, it needs a leader.
func RescueCommand(id uint64, apiAddr string, stale bool) string {
	words := []string{"balsa", "backup", rescueFile(id), "--endpoints", apiAddr}
	if stale {
		words = append(words, "--stale")
	}
	return shell.Command(words...)
}

// RestoreCommand returns the command that follows [RescueCommand]. It leaves the remains of the
// data directory alone.
func RestoreCommand(id uint64, dataDir string) string {
	return shell.Command("balsa", "restore", rescueFile(id), "--id", fmt.Sprint(id), "--data-dir", filepath.Clean(dataDir)+"-restored")
}

func rescueFile(id uint64) string { return fmt.Sprintf("node-%d.backup", id) }

func missesFiles(n *node) bool { return n.responds && n.report.MissingFile != "" }

// filesMissing concludes if files of running nodes were deleted or moved. The usual advice for a lost
// majority begins with stopping the nodes, which would destroy their data.
func (c *cluster) filesMissing() conclusion {
	affected := c.filter(missesFiles)
	r := conclusion{
		severity: wire.SeverityAttention, writes: writesWork,
		heading: fmt.Sprintf("Writes work, but files of %s are missing.", and(affected)),
		advice: []wire.Advice{{
			Title: "If the files were moved, move them back",
			Text:  Sentence(and(affected) + " then " + verb(affected, "continues", "continue") + " without a restart"),
		}},
	}
	for _, n := range affected {
		r.reasons = append(r.reasons, fmt.Sprintf("%s stores nothing, because %s was deleted, moved or replaced", name(n.ID), n.report.MissingFile))
	}
	hasData := slices.ContainsFunc(affected, func(n *node) bool { return !n.report.NothingToRescue })
	if !hasData {
		r.advice = []wire.Advice{restartEmpty(affected...)}
	}
	if c.spare(canStore) >= 0 {
		if c.leader == nil || missesFiles(c.leader) {
			r.heading, r.writes = fmt.Sprintf("Writes wait for a new leader, and files of %s are missing.", and(affected)), "waiting"
		}
		for _, n := range affected {
			r.advice = append(r.advice, c.replaceAfterLoss(n))
		}
		return r
	}

	r.severity, r.writes = wire.SeverityOutage, "failing"
	r.heading = fmt.Sprintf("Writes fail: files of %s are missing.", and(affected))
	if !hasData {
		return r
	}
	r.reasons = append(r.reasons, fmt.Sprintf("do not stop %s before you have a backup, which may then be the only copy of the data", or(affected)))
	if down := c.filter(func(n *node) bool { return n.votes() && !n.responds }); len(down) > 0 {
		r.advice = append(r.advice, wire.Advice{
			Title: fmt.Sprintf("Start %s, and run balsa status again", and(down)),
			Text:  "Otherwise the following steps may lose the latest writes.",
		})
	}
	r.advice = append(r.advice, c.rescue()...)
	return r
}

// restartEmpty is the advice for nodes that miss files, but have had no data since their start.
func restartEmpty(nodes ...*node) wire.Advice {
	return wire.Advice{
		Title: "Restart " + and(nodes),
		Text:  "There is nothing to rescue. If a volume was mounted after the start, a restart finds the data on it.",
	}
}

// replaceAfterLoss is the advice for a node with missing files in a cluster that works without it.
func (c *cluster) replaceAfterLoss(n *node) wire.Advice {
	member := c.filter(func(other *node) bool { return other.votes() && canStore(other) })[0]
	return wire.Advice{
		Title:   "Otherwise remove " + name(n.ID),
		Text:    "The other nodes have all data. " + Sentence("then "+rejoin(name(n.ID), 1, member)),
		Command: shell.Command("balsa", "remove", fmt.Sprint(n.ID), "--endpoints", addresses(member)),
	}
}

// rescue returns the steps to a new cluster. A write is acknowledged only after a leader has applied
// it, so the node that has applied the most has all of them.
func (c *cluster) rescue() []wire.Advice {
	responding := c.filter(func(n *node) bool { return n.responds })
	best := slices.MaxFunc(responding, func(a, b *node) int { return cmp.Compare(a.report.AppliedIndex, b.report.AppliedIndex) })
	text := fmt.Sprintf("First stop %s. After the command, start %s with the new directory", and(c.filter((*node).isRunning)), name(best.ID))
	if others := c.filter(func(n *node) bool { return n != best && n.isMember() }); len(others) > 0 {
		text += ". Then " + rejoin(and(others), len(others), best)
	}
	text += thenInit(best)
	return []wire.Advice{
		{
			Title:   "Otherwise save the data",
			Text:    fmt.Sprintf("No running node has more recent data than %s.", name(best.ID)),
			Command: RescueCommand(best.ID, addresses(best), true),
		},
		{Title: "Create a new cluster from it", Text: Sentence(text), Command: RestoreCommand(best.ID, best.report.DataDir)},
	}
}
