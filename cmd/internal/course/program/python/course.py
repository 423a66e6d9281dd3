"""What your server works with: its state, its host, and the messages.

The copy in your folder is for you and your editor. The check uses balsa's own.
"""

from __future__ import annotations

import json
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
    COMPACTED = "compacted"  # only in your-store: a snapshot has replaced the command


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
    # Without success: prev.index of the request. If that is next_index - 1, next_index can go back to it.
    # Other rejections are old.
    rejected_prev: int = 0
    hint: EntryID = EntryID()  # without success, if you like: to back up faster
    round: int = 0  # that of the request, if the request was of the current term (stage 5)


@dataclass(frozen=True)
class Snapshot:
    """A state machine after the entries up to last. Only your-store has snapshots."""

    last: EntryID = EntryID()  # index 0 if there is no snapshot
    data: str = ""  # in a format of your choice


@dataclass
class InstallSnapshot:
    snapshot: Snapshot


Body = Union[RequestVote, RequestVoteReply, AppendEntries, AppendEntriesReply, InstallSnapshot]  # noqa: UP007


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

    # Only for your-store. The snapshot is saved, too. The other two are empty after each start.
    snapshot: Snapshot = Snapshot()
    values: dict[str, str] = field(default_factory=dict)
    last_applied: int = 0


class Host(Protocol):
    """The network, the disk and the clock of a server. None of its methods waits."""

    def send(self, to: int, body: Body) -> None:
        """Send a copy to one of the peers, with your id and current_term, when your method has returned."""

    def save(self) -> None:
        """Store current_term, voted_for, log and snapshot as they are now. A crash loses everything else."""

    def reset_election_timer(self) -> None:
        """Postpone election_timeout by a whole election timeout."""

    def answer_read(self, id: int, index: int) -> None:
        """Let the host answer a read as soon as it has applied the entry at the index."""


class StoreHost(Host, Protocol):
    """The host in the exercise your-store."""

    def reply(self, id: int, result: str) -> None:
        """Give the client of a request the result of its command."""

    def fail(self, id: int) -> None:
        """Tell the client of a request that this attempt has had no effect, and never will."""


@dataclass(frozen=True)
class Command:
    """A client's write in your-store. Its result is the value that the key had before."""

    session: int  # the client
    serial: int  # grows with each of its commands; a retry repeats it
    key: str
    delete: bool  # if true, remove the key
    suffix: str  # otherwise, append this to its value

    def encode(self) -> str:
        """Return the command as the argument of propose."""
        return json.dumps({"Session": self.session, "Serial": self.serial, "Key": self.key, "Delete": self.delete, "Suffix": self.suffix})


def decode(entry: Entry) -> Command | None:
    """Return the command in an entry, or None for an entry without one, such as a no-op."""
    if entry.kind is Kind.COMPACTED:
        raise ValueError(f"it reads the command of entry {entry.index}, which is compacted: only the snapshot has its effect")
    if not entry.data.startswith("{"):
        return None
    c = json.loads(entry.data)
    return Command(c["Session"], c["Serial"], c["Key"], c["Delete"], c["Suffix"])
