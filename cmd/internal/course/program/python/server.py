"""Your own Raft server. Write the methods below, stage by stage.

The chapters of the book contain every rule, and so does Figure 2 of the Raft paper with its §5 and
§8 (https://raft.github.io/raft.pdf). You need only one of the two. course.py lists the fields of
the state and of the messages.

    balsa exercise check your-raft    run the stages, up to the first failure
    balsa exercise hint your-raft     get a hint for the current stage
    balsa exercise replay your-raft   repeat a failure in pdb
    balsa lab --exercise your-raft    see a failure step by step, at your own lines

Failures and hints spell names in the same way for all languages: VotedFor is your voted_for, and
ElectionTimeout is your election_timeout. They call server 2 "n2".

The stages

1. Elections (chapters 1 and 2 of the book; §5.1, §5.2): terms, votes and heartbeats. No client
   writes yet. A heartbeat can be AppendEntries(), and needs no fields in its reply.
2. Replication (chapter 3; §5.3): propose, the consistency check, the repair of logs, and
   commit_index. The check lets no server with an outdated log start an election yet.
3. Crashes (chapter 4): call save. In stages 1 and 2, the host does that for you.
4. Safety (chapter 5; §5.4): the election restriction, and the rule for committing entries of
   earlier terms, if you do not have it yet. Before this stage, the host sets last_log for you.
5. Reads (chapter 6; §8): the no-op of a new leader, and read. Add the no-op last: it needs the
   rules of stage 4, and it hides mistakes in them.

What differs from Figure 2

There are no RPCs. A reply is a message of its own, and arrives in a later call of receive. Any
message can be lost, overtaken or repeated. So a reply may belong to an old request: count each
voter once, and keep next_index at 1 or more however many rejections arrive. An AppendEntries can
arrive with only its first entries, as if its sender had sent fewer. You may refuse or ignore a
request of an earlier term.

log[i] is the entry with index i, and log[0] is a placeholder with term 0. All servers begin in
term 1, with an entry 1 of term 1 that lists the members. So the first election is for term 2, and
the first new entry gets index 2. Each entry contains its own index; entry.id has index and term as an
EntryID, the type of prev and last_log. To create an entry:

    Entry(len(s.log), s.current_term, Kind.COMMAND, command)    # or: Kind.NOOP, without a command

There is no lastApplied: the host applies the entries up to commit_index, and answers the clients.
It also owns the timers, and chooses the random election timeouts. A cluster has 3 or 5 servers.
There is no snapshot and no membership change. Of chapter 8, you may add CheckQuorum, but not
PreVote, and a server must not ignore candidates to stick to its leader. As in Figure 2, a follower
never commits an entry before its leader.

Your code

The methods are called one at a time and must not wait. You cannot use threads, clocks, random
numbers, files, or variables of a module or class that change: all servers share those. You can add
attributes, functions and files. If you print, the check shows the output of the run that fails.
"""

from course import (  # noqa: F401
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
    """One server. Keep the variables of Figure 2 in self.state, where the checks read them:

        id, peers, role, current_term, voted_for, log, commit_index, next_index, match_index

    self.host has these methods:

        send(to, RequestVote(...))
            Sends a copy to one of the peers, when your method has returned.
        save()
            Stores current_term, voted_for and log. If a method changes one of them, call save after
            the change, before the method returns. A crash loses everything else.
        reset_election_timer()
            Call it for an AppendEntries of the current leader, even one that you reject, and when
            you grant a vote, but not when you refuse one. When a leader steps down, the host
            starts its timer for you.
        answer_read(id, index)
            Lets the host answer a read as soon as it has applied the entry at the index.
    """

    def __init__(self, state: State, host: Host) -> None:
        """Called at each start of a server, also after a crash.

        The state is that of a follower, with the saved current_term, voted_for and log.
        """
        self.state = state
        self.host = host
        # Add your own attributes here.

    def election_timeout(self) -> None:
        """Called on a follower or a candidate whose election timer has run out.

        The timer then starts again. Each call must start an election in a new term. Begin here.
        """

    def heartbeat_timeout(self) -> None:
        """Called on a leader, several times per election timeout.

        It is also the time to send again what may have been lost.
        """

    def receive(self, m: Message) -> None:
        """Called with each message that arrives. It has m.sender, m.term and m.body.

        The body is a RequestVote, a RequestVoteReply, an AppendEntries or an AppendEntriesReply.
        To tell which:  if isinstance(m.body, RequestVote):
        """

    def propose(self, command: str) -> None:
        """Called on a leader with a client's command. (Stage 2)

        Append it to the log, unchanged. You can send it at once, or with the next heartbeat.
        """

    def read(self, id: int) -> None:
        """Called on a leader when a client wants to read. (Stage 5)

        Call answer_read with this id, in a later call, and with an index that covers every entry
        that any server had committed when read was called. Reads must succeed even if no client
        writes. If the leader steps down first, forget the read: the host tells the client. The
        field round lets you tell which replies answer messages that you sent after this call.
        """
