package overview

import "balsa/api/wire"

// withReloadAdvice adds the files that nodes have refused to reload. It applies to every conclusion, because a
// refused certificate can be the cause of an outage, and other advice may be to restart the node.
func (c *cluster) withReloadAdvice(r conclusion) conclusion {
	affected := c.filter(func(n *node) bool { return n.responds && len(n.report.ReloadErrors) > 0 })
	if len(affected) == 0 {
		return r
	}
	if r.severity != wire.SeverityOutage {
		r.severity = wire.SeverityAttention
	}
	for _, n := range affected {
		r.reasons = append(r.reasons, n.report.ReloadErrors...)
	}
	r.advice = append([]wire.Advice{{
		Title: "Correct the files of " + and(affected),
		Text: "A node reloads them within seconds. Until then, changes in those files may not take effect, " +
			"and a restart may fail.",
	}}, r.advice...)
	return r
}
