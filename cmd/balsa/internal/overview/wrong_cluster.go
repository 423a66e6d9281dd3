package overview

import "balsa/api/wire"

// StateWrongCluster is the state of a node that has probably created its cluster by mistake.
const StateWrongCluster = "wrong-cluster"

// wrongCluster concludes for such a node. Its message contains the remedy.
func (c *cluster) wrongCluster() conclusion {
	return conclusion{
		severity: wire.SeverityOutage,
		heading:  Sentence(name(c.self.ID) + " refuses clients, because it is probably in the wrong cluster"),
		reasons:  []string{c.Self.Message},
	}
}
