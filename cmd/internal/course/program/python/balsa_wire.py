"""The JSON forms of docs/course/protocol.md, for the types of course.py."""

from __future__ import annotations

from typing import Any, TypeVar

from course import (
    AppendEntries,
    AppendEntriesReply,
    Body,
    Entry,
    EntryID,
    InstallSnapshot,
    Kind,
    Message,
    RequestVote,
    RequestVoteReply,
    Role,
    Snapshot,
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


def decode_snapshot(s: Json) -> Snapshot:
    return Snapshot(decode_id(s["Last"]), s["Data"])


def decode_state(request: Json) -> State:
    s = request["State"]
    state = State(request["Server"], request["Peers"], Role.FOLLOWER, s["CurrentTerm"], s["VotedFor"], decode_entries(s["Log"]), s["CommitIndex"], {}, {})
    if "Snapshot" in s:
        state.snapshot = decode_snapshot(s["Snapshot"])
    return state


def decode_message(m: Json) -> Message:
    body: Body
    if m["Type"] == "AppendEntries":
        body = AppendEntries(decode_id(m["Prev"]), decode_entries(m["Entries"]), m["LeaderCommit"], m["Round"])
    elif m["Type"] == "AppendEntriesReply":
        body = AppendEntriesReply(m["Success"], m["MatchIndex"], m["RejectedPrev"], decode_id(m["Hint"]), m["Round"])
    elif m["Type"] == "RequestVote":
        body = RequestVote(decode_id(m["LastLog"]))
    elif m["Type"] == "InstallSnapshot":
        body = InstallSnapshot(decode_snapshot(m["Snapshot"]))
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


def encode_snapshot(s: Snapshot, reported: State) -> Json:
    """Return the field Snapshot, unless it is unchanged."""
    if s == reported.snapshot:
        return {}
    expect(s, Snapshot, "snapshot")
    return {"Snapshot": {"Last": encode_id(s.last, "snapshot.last"), "Data": expect(s.data, str, "snapshot.data")}}


def encode_message(term: int, b: Body, reported: State) -> Json:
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
    elif isinstance(b, InstallSnapshot):
        m = {"Type": "InstallSnapshot", **encode_snapshot(b.snapshot, reported)}
    else:
        raise TypeError(f"send takes a message of course.py, such as a RequestVote, not {b!r:.60}")
    m["Term"] = number(term, "current_term")
    return m


def encode_persistent(s: State, reported: State, store: bool) -> Json:
    """Return term, vote and the changes since the state that was reported, which it brings up to date."""
    log, old = expect(s.log, list, "log"), reported.log
    keep = min(len(log), len(old))
    if log != old and log[:keep] != old[:keep]:
        keep = next(i for i in range(keep) if log[i] != old[i])
    fields = {
        "CurrentTerm": number(s.current_term, "current_term"),
        "VotedFor": None if s.voted_for is None else number(s.voted_for, "voted_for"),
        "Keep": keep,
        "Log": [encode_entry(e) for e in log[keep:]],
    }
    if store and s.snapshot is not reported.snapshot:
        fields.update(encode_snapshot(s.snapshot, reported))
        reported.snapshot = s.snapshot
    old[keep:] = log[keep:]
    return fields


def encode_state(s: State, reported: State, store: bool) -> Json:
    fields = {
        "Role": expect(s.role, Role, "role").value,
        "CommitIndex": number(s.commit_index, "commit_index"),
        "NextIndex": {number(p, "a key of next_index"): expect(i, int, "each next_index") for p, i in expect(s.next_index, dict, "next_index").items()},
        "MatchIndex": {number(p, "a key of match_index"): number(i, "each match_index") for p, i in expect(s.match_index, dict, "match_index").items()},
    }
    values = reported.values
    if store:
        fields["LastApplied"] = number(s.last_applied, "last_applied")
        if s.values != values:
            values = fields["Values"] = {expect(k, str, "each key of values"): expect(v, str, "each value") for k, v in expect(s.values, dict, "values").items()}
    fields.update(encode_persistent(s, reported, store))
    reported.values = values  # only now, because an exception discards the fields
    return fields
