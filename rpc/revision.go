package rpc

// A caller puts its revision of the protocol into the highest byte of the sequence number of a forwarded
// command, and the reply repeats it. Only release a4aba3ee reads it: without revision 1, its replicas
// return an empty result as nil.
const (
	revision      = 1
	revisionShift = 56
	callNumber    = 1<<revisionShift - 1
)
