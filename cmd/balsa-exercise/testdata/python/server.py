"""A correct server that does what cmd/internal/course/judge/testdata/figure2 does. The tests edit mistakes into it."""

from course import (
    AppendEntries,
    AppendEntriesReply,
    Entry,
    EntryID,
    Host,
    Kind,
    Message,
    RequestVote,
    RequestVoteReply,
    Role,
    State,
)


class Server:
    def __init__(self, state: State, host: Host) -> None:
        self.state = state
        self.host = host
        self.votes: set[int] = set()
        self.round = 0
        self.rounds: dict[int, int] = {}
        self.reads: list[tuple[int, int]] = []

    def last(self) -> EntryID:
        return self.state.log[-1].id

    def majority(self, n: int) -> bool:
        return 2 * n > len(self.state.peers) + 1

    def election_timeout(self) -> None:
        s = self.state
        s.current_term += 1
        s.role = Role.CANDIDATE
        s.voted_for = s.id
        self.votes = {s.id}
        self.host.save()
        self.host.reset_election_timer()
        for p in s.peers:
            self.host.send(p, RequestVote(self.last()))

    def heartbeat_timeout(self) -> None:
        for p in self.state.peers:
            self.send_entries(p)

    def send_entries(self, p: int) -> None:
        s = self.state
        n = s.next_index[p]
        self.host.send(p, AppendEntries(s.log[n - 1].id, s.log[n:], s.commit_index, self.round))

    def propose(self, command: str) -> None:
        self.add(Kind.COMMAND, command)

    def add(self, kind: Kind, data: str = "") -> None:
        s = self.state
        s.log.append(Entry(len(s.log), s.current_term, kind, data))
        self.host.save()
        self.heartbeat_timeout()

    def receive(self, m: Message) -> None:
        s = self.state
        if m.term > s.current_term:
            s.current_term = m.term
            s.role = Role.FOLLOWER
            s.voted_for = None
            self.host.save()
        if isinstance(m.body, RequestVote):
            self.request_vote(m, m.body)
        elif isinstance(m.body, RequestVoteReply):
            self.vote_reply(m, m.body)
        elif isinstance(m.body, AppendEntries):
            self.append_entries(m, m.body)
        else:
            self.append_reply(m, m.body)

    def request_vote(self, m: Message, b: RequestVote) -> None:
        s, mine = self.state, self.last()
        up_to_date = (b.last_log.term, b.last_log.index) >= (mine.term, mine.index)
        grant = m.term == s.current_term and s.voted_for in (None, m.sender) and up_to_date
        if grant:
            s.voted_for = m.sender
            self.host.save()  # the vote
            self.host.reset_election_timer()
        self.host.send(m.sender, RequestVoteReply(grant))

    def vote_reply(self, m: Message, b: RequestVoteReply) -> None:
        s = self.state
        if s.role != Role.CANDIDATE or m.term != s.current_term or not b.granted:
            return
        self.votes.add(m.sender)
        if not self.majority(len(self.votes)):
            return
        s.role = Role.LEADER
        self.round, self.rounds, self.reads = 0, dict.fromkeys(s.peers, 0), []
        for p in s.peers:
            s.next_index[p] = len(s.log)
            s.match_index[p] = 0
        self.add(Kind.NOOP)

    def append_entries(self, m: Message, b: AppendEntries) -> None:
        s = self.state
        if m.term < s.current_term:
            self.host.send(m.sender, AppendEntriesReply())
            return
        s.role = Role.FOLLOWER  # a candidate yields
        self.host.reset_election_timer()  # the leader is alive
        if b.prev.index >= len(s.log) or s.log[b.prev.index].term != b.prev.term:
            self.host.send(m.sender, AppendEntriesReply(rejected_prev=b.prev.index, round=b.round))
            return
        for e in b.entries:
            if e.index >= len(s.log) or s.log[e.index].term != e.term:
                s.log[e.index :] = [e]
        self.host.save()
        last_new = b.prev.index + len(b.entries)
        if b.leader_commit > s.commit_index:
            s.commit_index = max(s.commit_index, min(b.leader_commit, last_new))
        self.host.send(m.sender, AppendEntriesReply(success=True, match_index=last_new, round=b.round))

    def append_reply(self, m: Message, b: AppendEntriesReply) -> None:
        s, p = self.state, m.sender
        if s.role != Role.LEADER or m.term != s.current_term:
            return
        self.rounds[p] = max(self.rounds[p], b.round)
        if not b.success:
            if s.next_index[p] > 1:
                s.next_index[p] -= 1
                self.send_entries(p)
            return
        s.match_index[p] = max(s.match_index[p], b.match_index)
        s.next_index[p] = s.match_index[p] + 1
        self.commit()
        self.answer_reads()

    def commit(self) -> None:
        s = self.state
        for n in range(s.commit_index + 1, len(s.log)):
            copies = 1 + sum(s.match_index[p] >= n for p in s.peers)
            if self.majority(copies) and s.log[n].term == s.current_term:
                s.commit_index = n

    def read(self, id: int) -> None:
        self.round += 1
        self.reads.append((id, self.round))
        self.heartbeat_timeout()

    def answer_reads(self) -> None:
        s = self.state
        while self.reads and s.log[s.commit_index].term == s.current_term:
            id, round = self.reads[0]
            if not self.majority(1 + sum(self.rounds[p] >= round for p in s.peers)):
                return
            self.host.answer_read(id, s.commit_index)
            del self.reads[0]
