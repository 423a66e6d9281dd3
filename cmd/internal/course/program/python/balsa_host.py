"""Runs the student's class in the working directory: see docs/course/protocol.md.

    balsa_host.py EXERCISE           answer the requests on the standard input
    balsa_host.py EXERCISE FILE      run the requests of a file in pdb
"""

from __future__ import annotations

import importlib
import io
import json
import os
import pdb  # noqa: T100
import sys
import traceback
from bdb import BdbQuit
from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from types import FrameType
from typing import Any, TextIO

if sys.version_info < (3, 9):  # noqa: UP036
    sys.exit("The course needs Python 3.9 or later.")

import balsa_lines
import balsa_wire as wire
from balsa_loops import EndlessLoop, LoopGuard
from balsa_typos import find_typo
from course import Body, Entry, EntryID, Kind, Snapshot, State, decode

PROTOCOL = 2
METHODS = {"Server": ("election_timeout", "heartbeat_timeout", "receive", "propose", "read"), "Store": ("request", "apply", "compact")}
EXERCISE = sys.argv[1]
STORE = EXERCISE == "your-store"


class Host:
    """The course.StoreHost of one server. It collects the actions of a call."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._reported = replace(state, log=list(state.log), values={})
        self._first_entries = state.log[:2]
        # The terms of the longest snapshot that has arrived.
        self._terms: list[int] = []
        self._actions: list[wire.Json] = []
        self._server: Any = None

    def send(self, to: int, body: Body) -> None:
        self._actions.append({"Do": "Send", "To": wire.number(to, "the receiver"), "Message": wire.encode_message(self._state.current_term, body, self._reported)})

    def save(self) -> None:
        log = wire.expect(self._state.log, list, "log")
        last = wire.expect(wire.expect(self._state.snapshot, Snapshot, "snapshot").last, EntryID, "snapshot.last") if STORE else EntryID()
        if len(log) <= last.index < len(self._terms):
            log[:] = self._first_entries + [Entry(i, self._terms[i], Kind.COMPACTED) for i in range(2, last.index + 1)]
        self._actions.append({"Do": "Save", **wire.encode_persistent(self._state, self._reported, STORE)})
        # balsa does the same to its copy of the log.
        if last.index < len(log) and log[last.index].term == last.term:
            for i in range(last.index, 1, -1):
                if log[i].kind is Kind.COMPACTED:
                    break
                log[i] = self._reported.log[i] = Entry(i, log[i].term, Kind.COMPACTED)

    def reset_election_timer(self) -> None:
        self._actions.append({"Do": "ResetElectionTimer"})

    def answer_read(self, id: int, index: int) -> None:
        self._actions.append({"Do": "AnswerRead", "ID": wire.number(id, "the id"), "Index": wire.number(index, "the index")})

    def reply(self, id: int, result: str) -> None:
        self._actions.append({"Do": "Reply", "ID": wire.number(id, "the id"), "Result": wire.expect(result, str, "the result")})

    def fail(self, id: int) -> None:
        self._actions.append({"Do": "Fail", "ID": wire.number(id, "the id")})

    def _ran(self, line: wire.Json) -> None:
        try:
            line["State"] = wire.encode_state(self._state, self._reported, STORE)
        except TypeError:
            pass  # a later line may correct it
        self._actions.append(line)

    def _method(self, name: str) -> Any:
        """Return a method of the student. A store leaves those of Raft to its server."""
        return getattr(self._server.server if STORE and not hasattr(self._server, name) else self._server, name)

    def _bind(self, request: wire.Json, create: type) -> Callable[[], object]:
        """Return the call that a request asks for."""
        call = request["Call"]
        if call == "Receive":
            self._terms = max(self._terms, request["Message"].get("Terms", ()), key=len)
            return partial(self._method("receive"), wire.decode_message(request["Message"]))
        if call == "Propose":
            return partial(self._method("propose"), request["Command"])
        if call == "Read":
            return partial(self._method("read"), request["ID"])
        if call == "Request":
            return partial(self._method("request"), request["ID"], decode(Entry(0, 0, Kind.COMMAND, request["Command"])))
        if call == "New":
            return lambda: setattr(self, "_server", create(self._state, self))
        return self._method({"HeartbeatTimeout": "heartbeat_timeout", "ElectionTimeout": "election_timeout"}.get(call) or call.lower())

    def _answer(self, request: wire.Json, create: type, guard: LoopGuard) -> wire.Json:
        self._actions = []
        answer = {"Number": request["Number"], "Actions": self._actions}
        balsa_lines.begin(self._ran, request.get("Invert", 0))
        try:
            try:
                guard.begin(len(self._state.log) + len(request.get("Message", {}).get("Entries", ())))
                self._bind(request, create)()
            finally:
                guard.end()
        except (EndlessLoop, RecursionError) as e:
            # What it has done depends on when it was stopped.
            self._actions.clear()
            frame, line = e.args if isinstance(e, EndlessLoop) else innermost(e)
            answer["Panic"] = "an endless loop or recursion: the method does not return" + balsa_lines.blame(frame, line, self._actions.append)
            return answer
        except (Exception, SystemExit) as e:  # noqa: BLE001
            frame, line = innermost(e)
            answer["Panic"] = f"{type(e).__name__}: {e}" + balsa_lines.blame(frame, line, self._ran)
        try:
            answer["State"] = wire.encode_state(self._state, self._reported, STORE)
        except TypeError as e:
            answer.setdefault("Panic", str(e))
        if balsa_lines.functions:  # balsa is explaining a failure
            answer["Note"] = find_typo(self._state, [self._server, getattr(self._server, "server", None)])
        return answer


def innermost(e: BaseException) -> tuple[FrameType | None, int]:
    """Return the student's line that has raised an exception."""
    own = [(frame, line) for frame, line in traceback.walk_tb(e.__traceback__) if balsa_lines.is_students(frame.f_code.co_filename)]
    return own[-1] if own else (None, 0)


def take_standard_streams() -> tuple[TextIO, TextIO]:
    """Return the streams of the protocol. Whatever the student prints then goes to the standard error."""
    requests, answers = os.fdopen(os.dup(0), encoding="utf-8"), os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout = sys.stderr = os.fdopen(2, "w", buffering=1, encoding="utf-8", errors="backslashreplace", closefd=False)
    return requests, answers


def load_class(module: str, name: str) -> type:
    try:
        found = getattr(importlib.import_module(module), name, None)
    except Exception as e:  # noqa: BLE001
        own = [f for f in traceback.extract_tb(e.__traceback__) if balsa_lines.is_students(f.filename)]
        sys.exit("".join(traceback.format_list(own) + traceback.format_exception_only(type(e), e)).rstrip())
    if not isinstance(found, type) or not all(hasattr(found, method) for method in METHODS[name]):
        sys.exit(f"{module}.py needs a class {name} with the methods " + ", ".join(METHODS[name]))
    return found


def load_server() -> type:
    sys.path.insert(0, os.getcwd())  # course is imported already, so the student's copy has no effect
    if os.environ.get("BALSA_LINES"):
        balsa_lines.instrument_imports()
    if STORE:  # the skeleton has the longer name if the student had a store.py
        return load_class("your_store" if os.path.exists("your_store.py") else "store", "Store")
    return load_class("server", "Server")


@cache
def skip_breakpoint() -> None:
    print(f"A breakpoint is skipped. To stop at it after a failed check, run: balsa exercise replay {EXERCISE}")


def serve() -> None:
    requests, answers = take_standard_streams()
    sys.breakpointhook = pdb.set_trace = lambda *_, **__: skip_breakpoint()  # a debugger would have no terminal
    create = load_server()
    encode = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode
    print(encode({"Protocol": PROTOCOL}), file=answers, flush=True)
    hosts: dict[int, Host] = {}
    guard = LoopGuard()
    try:
        for line in requests:
            request = json.loads(line)
            if request["Call"] == "New":
                hosts[request["Server"]] = Host(wire.decode_state(request))
            answers.write(encode(hosts[request["Server"]]._answer(request, create, guard)) + "\n")
            answers.flush()
    finally:
        guard.close()


class Debugger(pdb.Pdb):
    def set_quit(self) -> None:
        sys.exit()  # pdb would only leave the current call


def debug(file: str) -> None:
    create = load_server()
    hosts: dict[int, Host] = {}
    with open(file, encoding="utf-8") as lines:
        requests = [json.loads(line) for line in lines]
    for request in requests:
        if request["Call"] == "New":
            hosts[request["Server"]] = Host(wire.decode_state(request))
        if "Step" in request:
            print(request["Step"], flush=True)
        call = hosts[request["Server"]]._bind(request, create)
        try:
            if request.get("Faulty"):
                print("\nThis step goes wrong. In pdb, type n for the next line, s to enter a call, p EXPRESSION to print, c to continue.")
                Debugger().runcall(call)
            else:
                call()
        except BdbQuit:
            return
        except Exception as e:  # noqa: BLE001
            traceback.print_exc()
            pdb.post_mortem(e.__traceback__)
            return


if __name__ == "__main__":
    if len(sys.argv) > 2:
        if isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(errors="backslashreplace")
        debug(sys.argv[2])
    else:
        serve()
