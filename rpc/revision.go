package rpc

import "context"

// Revisions of the protocol.
//
// Nodes with different values of protocolVersion refuse each other. A revision is a smaller step: it only
// adds replies, and a node sends those only to callers that know them.
//
// A caller puts its revision into the highest byte of the sequence number of a forwarded command. There,
// older nodes need not understand it: they repeat the number in their reply, and their own calls have zero.
const (
	// revision 1 adds the reply for an empty result in gossip/cluster.
	revision      = 1
	revisionShift = 56
	callNumber    = 1<<revisionShift - 1
)

type revisionKey struct{}

// CallerRevision returns the revision of the protocol that the caller of [Handler].Execute knows, from the
// context of that call. A handler must not send it replies that a later revision has added. It is 0 for
// the nodes of release fe347baa and earlier.
func CallerRevision(ctx context.Context) uint8 {
	r, _ := ctx.Value(revisionKey{}).(uint8)
	return r
}
