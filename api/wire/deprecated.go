package wire

import (
	"strings"
)

// This file contains the names of release 743903b that were renamed later.

// Deprecated: Use [ChangeInProgress].
const ChangePending = ChangeInProgress

// Deprecated: Use [InvalidChange].
const ImpossibleChange = InvalidChange

// Deprecated: Use [WouldLoseQuorum].
const NoLiveMajority = WouldLoseQuorum

// Deprecated: Use [MemberNotFound].
const NoSuchMember = MemberNotFound

// Deprecated: Use [EndpointNotFound].
const NoSuchPage = EndpointNotFound

// Deprecated: Use [SessionNotFound].
const NoSuchSession = SessionNotFound

// Deprecated: Use [NotUTF8].
const NotText = NotUTF8

// Deprecated: Use [UnsupportedCommand].
const NotUnderstood = UnsupportedCommand

// Deprecated: Use [IdempotencyKeyReused].
const OtherRequest = IdempotencyKeyReused

// Deprecated: Use [StaleRequest].
const RequestPassed = StaleRequest

// Deprecated: Use [HostNotAllowed].
const WrongHost = HostNotAllowed

// Deprecated: No node has this status. It is [StatusAlive] until it is [StatusDead].
const StatusSuspect = "suspect"

// formerBase is the prefix that problem types had in place of problemBase.
const formerBase = "https://balsa.dev/problems/"

var renamedProblems = map[string]string{
	"change-pending":    ChangeInProgress,
	"impossible-change": InvalidChange,
	"no-live-majority":  WouldLoseQuorum,
	"no-such-member":    MemberNotFound,
	"no-such-page":      EndpointNotFound,
	"no-such-session":   SessionNotFound,
	"not-text":          NotUTF8,
	"not-understood":    UnsupportedCommand,
	"other-request":     IdempotencyKeyReused,
	"request-passed":    StaleRequest,
	"wrong-host":        HostNotAllowed,
}

// currentURI translates the former URI of a problem type. It returns any other URI unchanged.
func currentURI(uri string) string {
	name, former := strings.CutPrefix(uri, formerBase)
	if !former {
		return uri
	}
	if renamed, ok := renamedProblems[name]; ok {
		return renamed
	}
	return problemBase + name
}
