package overview

import "balsa/api/wire"

// StateWrongCluster is the state of a node that has probably created its cluster by mistake.
const StateWrongCluster = "wrong-cluster"

// wrongCluster concludes for such a node. Its message has the remedy, too, because gossip shows the
// other cluster only after some seconds.
func (c *cluster) wrongCluster() conclusion {
	r := conclusion{
		severity: wire.SeverityOutage,
		heading:  Sentence(name(c.self.ID) + " refuses clients, because it is probably in the wrong cluster"),
		reasons:  []string{c.Self.Message},
	}
	if others := c.otherCluster(); len(others) > 0 {
		r.advice = c.separate(others)
	}
	return r
}
