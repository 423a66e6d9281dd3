"""The JSON forms of docs/course/protocol.md, for the types of course.py."""

from __future__ import annotations

from typing import Any, TypeVar

from course import (
    AppendEntries,
    AppendEntriesReply,
    Body,
    Entry,
    EntryID,
    Kind,
    Message,
    RequestVote,
    RequestVoteReply,
    Role,
    State,
)

Json = dict[str, Any]
T = TypeVar("T")

# A message may arrive with only its first entries. Encoding all that a dead follower lacks would stall its leader.
MAX_ENTRIES = 64


def expect(value: T, kind: type[T], name: str) -> T:
    """Return a value of the student. Python itself would accept any type."""
    if not isinstance(value, kind):
        raise TypeError(f"{name} must be of type {kind.__name__}, but is {value!r:.60}")
    return value


def number(value: int, name: str) -> int:
    if type(value) is not int or value < 0:
        raise TypeError(f"{name} must be an int that is not negative, but is {value!r:.60}")
    return value


def decode_entries(entries: list[Json]) -> list[Entry]:
    return [Entry(e["Index"], e["Term"], Kind(e["Kind"]), e["Data"]) for e in entries]


def decode_id(id: Json) -> EntryID:
    return EntryID(id["Index"], id["Term"])


def decode_state(request: Json) -> State:
    s = request["State"]
    return State(request["Server"], request["Peers"], Role.FOLLOWER, s["CurrentTerm"], s["VotedFor"], decode_entries(s["Log"]), 0, {}, {})


def decode_message(m: Json) -> Message:
    body: Body
    if m["Type"] == "AppendEntries":
        body = AppendEntries(decode_id(m["Prev"]), decode_entries(m["Entries"]), m["LeaderCommit"], m["Round"])
    elif m["Type"] == "AppendEntriesReply":
        body = AppendEntriesReply(m["Success"], m["MatchIndex"], m["RejectedPrev"], decode_id(m["Hint"]), m["Round"])
    elif m["Type"] == "RequestVote":
        body = RequestVote(decode_id(m["LastLog"]))
    else:
        body = RequestVoteReply(m["Granted"])
    return Message(m["From"], m["Term"], body)


def encode_entry(e: Entry) -> Json:
    expect(e, Entry, "each entry")
    return {
        "Index": number(e.index, "the index of an entry"),
        "Term": number(e.term, "the term of an entry"),
        "Kind": expect(e.kind, Kind, "the kind of an entry").value,
        "Data": expect(e.data, str, "the data of an entry"),
    }


def encode_id(id: EntryID, name: str) -> Json:
    expect(id, EntryID, name)
    return {"Index": number(id.index, name + ".index"), "Term": number(id.term, name + ".term")}


def encode_message(term: int, b: Body) -> Json:
    m: Json
    if isinstance(b, AppendEntries):
        m = {
            "Type": "AppendEntries",
            "Prev": encode_id(b.prev, "prev"),
            "Entries": [encode_entry(e) for e in expect(b.entries, list, "entries")[:MAX_ENTRIES]],
            "LeaderCommit": number(b.leader_commit, "leader_commit"),
            "Round": number(b.round, "round"),
        }
    elif isinstance(b, AppendEntriesReply):
        m = {
            "Type": "AppendEntriesReply",
            "Success": expect(b.success, bool, "success"),
            "MatchIndex": number(b.match_index, "match_index"),
            "RejectedPrev": number(b.rejected_prev, "rejected_prev"),
            "Hint": encode_id(b.hint, "hint"),
            "Round": number(b.round, "round"),
        }
    elif isinstance(b, RequestVote):
        m = {"Type": "RequestVote", "LastLog": encode_id(b.last_log, "last_log")}
    elif isinstance(b, RequestVoteReply):
        m = {"Type": "RequestVoteReply", "Granted": expect(b.granted, bool, "granted")}
    else:
        raise TypeError(f"send takes a RequestVote, an AppendEntries or one of their replies, not {b!r:.60}")
    m["Term"] = number(term, "current_term")
    return m


def encode_persistent(s: State, reported: list[Entry]) -> Json:
    """Return term, vote and the changes since the log that was reported, which it brings up to date."""
    log = expect(s.log, list, "log")
    keep = min(len(log), len(reported))
    if log != reported and log[:keep] != reported[:keep]:
        keep = next(i for i in range(keep) if log[i] != reported[i])
    fields = {
        "CurrentTerm": number(s.current_term, "current_term"),
        "VotedFor": None if s.voted_for is None else number(s.voted_for, "voted_for"),
        "Keep": keep,
        "Log": [encode_entry(e) for e in log[keep:]],
    }
    reported[keep:] = log[keep:]
    return fields


def encode_state(s: State, reported: list[Entry]) -> Json:
    return {
        "Role": expect(s.role, Role, "role").value,
        "CommitIndex": number(s.commit_index, "commit_index"),
        "NextIndex": {number(p, "a key of next_index"): expect(i, int, "each next_index") for p, i in expect(s.next_index, dict, "next_index").items()},
        "MatchIndex": {number(p, "a key of match_index"): number(i, "each match_index") for p, i in expect(s.match_index, dict, "match_index").items()},
        **encode_persistent(s, reported),
    }
