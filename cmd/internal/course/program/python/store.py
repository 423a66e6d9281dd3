"""This file turns your Raft into a key-value store. Write the three methods at its end, stage by stage.

The other files are copies of your Raft server, which you will extend in stage 7.

    balsa exercise check your-store    run the stages, up to the first failure
    balsa exercise hint your-store     get a hint for the current stage
    balsa exercise replay your-store   repeat a failure in pdb
    balsa lab --exercise your-store    see a failure step by step, at your own lines

Everything in the comments of server.py still holds, except that the host no longer applies entries
or calls propose, and that there are snapshots now. Below, s is self.state.

Stage 6: Clients (chapter 7 of the book; §8 of the paper)

Write request and apply. A client's write is a Command:

    session  int   the client
    serial   int   the number of the command in its session: 1 or more
    key      str
    delete   bool  if true, remove the key, if it exists
    suffix   str   otherwise, append this to the value; a new key begins with ""

The result of a command is the value that the key had BEFORE it, or "" if it had none.

A client that gets no result sends the same command again, to any leader, as a request with a new
id. It may do so even after your reply, which can be lost. A command must take effect at most once,
and while its client waits, every reply must have the result of that one execution. If it has
already been applied, request may reply at once.

A client waits for one command at a time. When it has the result, or gives up, it goes on with a
higher serial. So the log can lack some numbers, and can have a late copy of a command after a
higher serial of the same session. That copy must have no effect. No client waits for a lower serial
than the last one applied, so you may answer such a request in any way, or not at all.

Unlike in the book, a session is not opened, and never expires: it begins with its first command.
Reads stay as in stage 5. The host answers them from s.values, once s.last_applied has reached the
index that your Raft has given to answer_read.

Stage 7: Snapshots (chapter 9; §7)

Write compact, let apply restore snapshots, and let your Raft send and install them. The state has
one more persistent field, s.snapshot, which server.py can use, too. It is a Snapshot(last, data):

    last  EntryID  the last entry that the snapshot covers; its index is 0 if there is none
    data  str      all of the state machine after that entry, in your own format

If you use JSON, note that json.dumps turns the int keys of a dict into strings, and tuples into lists.

After you replace s.snapshot, call save before the method returns. That stores it together with the
log, in one atomic step. last.index must never decrease. After a restart, s.snapshot is the saved
one, and s.commit_index is its last.index.

s.log[i] still has index i, so you need no offsets. Instead of deleting the entries up to
s.snapshot.last, save removes their commands, and sets their kind to Kind.COMPACTED. They keep their
index and term, so your elections and your consistency check work as before. But you must not send
or apply such an entry. (s.log[1], which lists the members, stays as it is.)

If a follower's next_index is s.snapshot.last.index or less, a leader sends this instead of entries:

    self.host.send(to, InstallSnapshot(s.snapshot))    # in server.py, import it from course

It arrives in receive as a body of the class InstallSnapshot, in one piece. Like any message, it can
be lost, late or repeated. Treat its term, your role and the election timer as for an AppendEntries:
refuse or ignore one of an earlier term, as the paper does. For the others, chapter 9 has three
cases. If your log has the entry snapshot.last, keep the log, and either raise commit_index or adopt
the snapshot. To discard the whole log, write:

    s.log = []
    s.snapshot = body.snapshot
    s.commit_index = body.snapshot.last.index    # so that apply is called, and restores it
    self.host.save()    # fills the log up to snapshot.last with compacted entries, which have their true terms

There is no new kind of reply. In all three cases, send an AppendEntriesReply with success, and with
the message's snapshot.last.index as match_index.
"""

from course import Command, Snapshot, State, StoreHost, decode  # noqa: F401
from server import Server


class Store:
    """One server: your Raft, with a state machine on top.

    Keep these in self.state, where the checks read them. Both are empty after each start:

        values        dict[str, str]  the keys and their values
        last_applied  int             the last entry whose effect is in values

    Besides save and the other methods that you know, self.host has these:

        reply(id, result)
            Gives the client of a request the result of its command.
        fail(id)
            Tells the client that this request has had no effect, and never will. It is optional.
            If you cannot know what has become of a request, for example because a snapshot has
            replaced its entry, say nothing: the client times out, and tries again.
    """

    def __init__(self, state: State, host: StoreHost) -> None:
        """Called at each start of a server, also after a crash."""
        self.state = state
        self.host = host
        self.server = Server(state, host)  # the host calls its methods, such as receive, as before
        # Add your own attributes here. A crash loses them.

    def request(self, id: int, c: Command) -> None:
        """Called on a leader with a client's command. Begin here. (Stage 6)

        Put it into the log with self.server.propose(c.encode()), and remember the request, so that
        apply can answer it. No two requests have the same id. A server that remains leader must
        reply when it has applied the command.
        """

    def apply(self) -> None:
        """Called on any server, some time after commit_index has passed last_applied.

        Other methods can be called in between. Apply the entries up to commit_index in order, move
        last_applied along, and answer the requests whose outcome you now know. (Stage 6)

            c = decode(entry)    # None for entries without a command, such as no-ops

        If the snapshot covers entries that you have not applied, first replace the state machine by
        it. That happens after a restart, and after your Raft has installed a snapshot. (Stage 7)
        """

    def compact(self) -> None:
        """Called on any server, at any time. (Stage 7)

        If last_applied is beyond snapshot.last.index, save a new snapshot, which covers the entries
        up to last_applied. Otherwise do nothing.
        """
