"""A correct store that does what cmd/internal/course/judge/testdata/figure2 does. The tests edit mistakes into it."""

import json

import server
from course import (
    AppendEntriesReply,
    Command,
    EntryID,
    InstallSnapshot,
    Message,
    Role,
    Snapshot,
    State,
    StoreHost,
    decode,
)


class Server(server.Server):
    def send_entries(self, p: int) -> None:
        s = self.state
        if s.next_index[p] <= s.snapshot.last.index:
            self.host.send(p, InstallSnapshot(s.snapshot))
        else:
            super().send_entries(p)

    def receive(self, m: Message) -> None:
        s = self.state
        if not isinstance(m.body, InstallSnapshot):
            super().receive(m)
        elif m.term >= s.current_term:
            if m.term > s.current_term:
                s.current_term, s.voted_for = m.term, None
            self.install(m.sender, m.body.snapshot)

    def install(self, leader: int, snapshot: Snapshot) -> None:
        s, last = self.state, snapshot.last
        s.role = Role.FOLLOWER
        self.host.reset_election_timer()
        if last.index > s.commit_index:
            if last.index >= len(s.log) or s.log[last.index].term != last.term:
                s.log = []
                s.snapshot = snapshot
            s.commit_index = last.index
        self.host.save()
        self.host.send(leader, AppendEntriesReply(success=True, match_index=last.index))


class Store:
    def __init__(self, state: State, host: StoreHost) -> None:
        self.state = state
        self.host = host
        self.server = Server(state, host)
        self.sessions: dict[int, tuple[int, str]] = {}
        self.waiting: dict[int, list[tuple[int, EntryID]]] = {}

    def request(self, id: int, c: Command) -> None:
        self.server.propose(c.encode())
        entry = self.state.log[-1].id
        self.waiting.setdefault(entry.index, []).append((id, entry))

    def apply(self) -> None:
        s = self.state
        if s.snapshot.last.index > s.last_applied:
            values, sessions = json.loads(s.snapshot.data)
            s.values = values
            self.sessions = {int(session): last for session, last in sessions.items()}
            s.last_applied = s.snapshot.last.index
        while s.last_applied < s.commit_index:
            s.last_applied += 1
            e = s.log[s.last_applied]
            c = decode(e)
            result = self.execute(c) if c else ""
            for id, entry in self.waiting.pop(e.index, []):
                if entry.term == e.term:
                    self.host.reply(id, result)
                else:
                    self.host.fail(id)

    def execute(self, c: Command) -> str:
        s = self.state
        serial, result = self.sessions.get(c.session, (0, ""))
        if c.serial <= serial:
            return result
        result = s.values.pop(c.key, "")
        if not c.delete:
            s.values[c.key] = result + c.suffix
        self.sessions[c.session] = (c.serial, result)
        return result

    def compact(self) -> None:
        s = self.state
        if s.last_applied > s.snapshot.last.index:
            s.snapshot = Snapshot(s.log[s.last_applied].id, json.dumps([s.values, self.sessions]))
            self.host.save()  # the snapshot
