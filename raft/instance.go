package raft

// Servers whose disk was replaced (thesis 3.8). Such a server has forgotten its votes and entries,
// so it must not count as the member that it was. The instance ID tells the two apart.

// isFromReplacedDisk reports whether m is a vote or an acknowledgement from a server
// that has the node ID of a member but a different data directory. The votes and
// entries that the member had stored are gone.
//
// Other messages of such a server are handled as usual. It may have rejoined with the
// new directory, and may even be the leader, while this server was down.
func (c *Core) isFromReplacedDisk(m Message) bool {
	switch m.Body.(type) {
	case *RequestVoteReply, *AppendEntriesReply:
		member, ok := c.log.configuration().Member(m.From)
		return ok && m.Instance != InstanceID{} && m.Instance != member.Instance // rule:member.disk balsa
	}
	return false
}

// isVoterIn reports whether this server is a voter of a configuration.
//
// It compares the instance ID, too. Suppose that a server was once the only voter, lost
// its disk, was removed, and was added again. While it receives the log from the
// beginning, it meets that old configuration. By the node ID alone it would be a
// majority of one, and could elect itself without the entries that it has not received
// yet.
func (c *Core) isVoterIn(configuration Configuration) bool {
	m, ok := configuration.Member(c.id)
	return ok && (m.Voter || m.OldVoter) &&
		(m.Instance == c.cfg.Instance || c.cfg.Instance == InstanceID{}) // rule:member.instance balsa
}
