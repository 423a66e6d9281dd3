package rpc

import (
	"fmt"
	"time"

	"balsa/raft/node"
)

// class is the purpose of a connection. The numbers are part of the wire format.
type class uint8

const (
	classRaft     class = 1
	classCommands class = 2
	classQuestion class = 3
	classSnapshot class = 4
	classReport   class = 5
)

func (c class) String() string {
	switch c {
	case classRaft:
		return "raft"
	case classCommands:
		return "commands"
	case classQuestion:
		return "question"
	case classSnapshot:
		return "snapshot"
	case classReport:
		return "report"
	}
	return fmt.Sprintf("class %d", uint8(c))
}

// isQuestion reports whether each connection of the class carries a single call.
func (c class) isQuestion() bool { return c == classQuestion || c == classReport }

// The net/rpc methods that one node can call on another.
const (
	methodDeliver       = "Raft.Deliver"
	methodExecute       = "Commands.Execute"
	methodChangeMembers = "Commands.ChangeMembers"
	methodBootstrap     = "Questions.Bootstrap"
	methodAdmission     = "Questions.Admission"
	methodOffer         = "Snapshots.Offer"
	methodChunk         = "Snapshots.Chunk"
	methodFinish        = "Snapshots.Finish"
	methodReport        = "Reports.Report"
)

// These limits apply to the calls of Raft.Deliver on one connection: see openCalls.
const (
	// callWindow is how many calls may wait for a reply. It must cover all the calls made during a long
	// round trip. Raft's flow control limits the calls' size, and their data waits in the kernel's buffers.
	callWindow = 512
	// maxOpenCalls is how many of them the receiver may keep open. It is less than
	// callWindow, so that the sender can always make another call.
	maxOpenCalls = 2
	// openCallTimeout is how long it may keep them open. It is far below the default of
	// [Limits.Stall]. A much shorter one would often wake up a node at rest, because the
	// runtime notices only at the old time that a timer was postponed.
	openCallTimeout = 500 * time.Millisecond
)

// protocol defines what is allowed on the connections of a class: the methods of one
// service, called by the dialling side, and one kind of reply for all of them. The
// limits are constants, so that two nodes cannot disagree about them.
type protocol struct {
	service string
	methods []method
	reply   frameKind
	// maxReply is the maximum length of the body of a reply, in bytes.
	maxReply int
	// buffer is the size of the read buffer of a connection, in bytes.
	buffer int
}

type method struct {
	name    string
	request frameKind
	// maxRequest is the maximum length of the body of a request, in bytes.
	maxRequest int
}

// protocolOf returns the protocol of a class, and false if the class is unknown.
func protocolOf(c class) (protocol, bool) {
	switch c {
	case classRaft:
		return protocol{
			service: "Raft",
			methods: []method{{methodDeliver, frameDeliver, maxMessage}},
			reply:   frameDelivered, maxReply: maxDelivered,
			buffer: 64 << 10,
		}, true
	case classCommands:
		return protocol{
			service: "Commands",
			methods: []method{
				{methodExecute, frameExecute, commandHeader + MaxCommand},
				{methodChangeMembers, frameChangeMembers, commandHeader + MaxCommand},
			},
			reply: frameExecuted, maxReply: resultHeader + MaxCommand,
			buffer: 64 << 10,
		}, true
	case classQuestion:
		return protocol{
			service: "Questions",
			methods: []method{
				{methodBootstrap, frameBootstrap, maxAnswer},
				{methodAdmission, frameAdmission, 0},
			},
			reply: frameAnswer, maxReply: maxAnswer,
			buffer: 4 << 10,
		}, true
	case classSnapshot:
		return protocol{
			service: "Snapshots",
			methods: []method{
				{methodOffer, frameOffer, maxOffer},
				{methodChunk, frameChunk, chunkHeader + node.MaxChunk},
				{methodFinish, frameFinish, snapshotIDSize},
			},
			reply: frameSnapshotReply, maxReply: maxSnapshotReply,
			buffer: 64 << 10,
		}, true
	case classReport:
		return protocol{
			service: "Reports",
			methods: []method{{methodReport, frameReport, 0}},
			reply:   frameAnswer, maxReply: MaxReport,
			buffer: 4 << 10,
		}, true
	}
	return protocol{}, false
}

// named returns the method with a name, which must exist.
func (p protocol) named(name string) method {
	for _, m := range p.methods {
		if m.name == name {
			return m
		}
	}
	panic(fmt.Sprintf("rpc: the service %s has no method %s", p.service, name))
}

// requestedBy returns the name of the method that a kind of frame calls. The kind must
// belong to the protocol; the frameReader rejects all others.
func (p protocol) requestedBy(kind frameKind) string {
	for _, m := range p.methods {
		if m.request == kind {
			return m.name
		}
	}
	panic(fmt.Sprintf("rpc: no method of the service %s is called by frames of kind %d", p.service, kind))
}

// requests returns the frames that may arrive at the accepting side, and replies those
// at the dialling side.
func (p protocol) requests() frameLimits {
	limits := frameLimits{frameRefusal: maxRefusal}
	for _, m := range p.methods {
		limits[m.request] = m.maxRequest
	}
	return limits
}

func (p protocol) replies() frameLimits {
	return frameLimits{frameRefusal: maxRefusal, frameProgress: 0, p.reply: p.maxReply}
}
