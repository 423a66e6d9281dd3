"""What your server works with: its state, its host, and the messages.

The copy in your folder is for you and your editor. The check uses balsa's own.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import Protocol, Union


class Role(Enum):
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


class Kind(Enum):
    COMMAND = "command"
    NOOP = "no-op"
    CONFIGURATION = "configuration"  # only entry 1


@dataclass(frozen=True)
class EntryID:
    index: int = 0
    term: int = 0


@dataclass(frozen=True)
class Entry:
    index: int
    term: int
    kind: Kind
    data: str = ""  # the command, which means nothing to Raft

    @property
    def id(self) -> EntryID:
        return EntryID(self.index, self.term)


@dataclass
class RequestVote:
    last_log: EntryID = EntryID()  # lastLogIndex and lastLogTerm (stage 4)


@dataclass
class RequestVoteReply:
    granted: bool = False  # voteGranted


@dataclass
class AppendEntries:
    prev: EntryID = EntryID()  # prevLogIndex and prevLogTerm
    entries: list[Entry] = field(default_factory=list)  # those after prev: none, one or many
    leader_commit: int = 0  # the leader's commit_index
    round: int = 0  # any number that the leader wants to get back (stage 5)


@dataclass
class AppendEntriesReply:
    """A reply, with what the leader must know about its request."""

    success: bool = False
    match_index: int = 0  # with success: prev.index + len(entries) of the request
    rejected_prev: int = 0  # without success: prev.index of the request; next_index can go back to it
    hint: EntryID = EntryID()  # without success, if you like: to back up faster
    round: int = 0  # that of the request, if the request was of the current term (stage 5)


Body = Union[RequestVote, RequestVoteReply, AppendEntries, AppendEntriesReply]  # noqa: UP007


@dataclass
class Message:
    sender: int
    term: int
    body: Body


@dataclass
class State:
    """The variables of Figure 2. The checks read them after each call."""

    id: int  # this server
    peers: list[int]  # the others: the cluster has len(peers) + 1 servers
    role: Role

    # After a restart, these three are as they were at the last save.
    current_term: int
    voted_for: int | None
    log: list[Entry]  # log[i] has index i

    commit_index: int
    next_index: dict[int, int]  # by peer; empty after each start
    match_index: dict[int, int]


class Host(Protocol):
    """The network, the disk and the clock of a server. None of its methods waits."""

    def send(self, to: int, body: Body) -> None:
        """Send a copy to one of the peers, with your id and current_term, when your method has returned."""

    def save(self) -> None:
        """Store current_term, voted_for and log as they are now. A crash loses everything else."""

    def reset_election_timer(self) -> None:
        """Postpone election_timeout by a whole election timeout."""

    def answer_read(self, id: int, index: int) -> None:
        """Let the host answer a read as soon as it has applied the entry at the index."""
