"""Runs the class Server of server.py in the working directory: see docs/course/protocol.md."""

from __future__ import annotations

import importlib
import json
import os
import signal
import sys
import traceback
from types import FrameType
from typing import Any, TextIO

if sys.version_info < (3, 9):  # noqa: UP036
    sys.exit("The course needs Python 3.9 or later.")

import balsa_lines
import balsa_wire as wire
from course import Body, State

PROTOCOL = 1
METHODS = ("election_timeout", "heartbeat_timeout", "receive", "propose", "read")


class Host:
    """The course.Host of one server. It collects the actions of a call."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._reported = list(state.log)
        self._actions: list[wire.Json] = []
        self._server: Any = None

    def send(self, to: int, body: Body) -> None:
        self._actions.append({"Do": "Send", "To": wire.number(to, "the receiver"), "Message": wire.encode_message(self._state.current_term, body)})

    def save(self) -> None:
        self._actions.append({"Do": "Save", **wire.encode_persistent(self._state, self._reported)})

    def reset_election_timer(self) -> None:
        self._actions.append({"Do": "ResetElectionTimer"})

    def answer_read(self, id: int, index: int) -> None:
        self._actions.append({"Do": "AnswerRead", "ID": wire.number(id, "the id"), "Index": wire.number(index, "the index")})

    def _ran(self, line: wire.Json) -> None:
        try:
            line["State"] = wire.encode_state(self._state, self._reported)
        except TypeError:
            pass  # a later line may correct it
        self._actions.append(line)

    def _call(self, request: wire.Json, create: type) -> None:
        call = request["Call"]
        if call == "Receive":
            self._server.receive(wire.decode_message(request["Message"]))
        elif call == "HeartbeatTimeout":
            self._server.heartbeat_timeout()
        elif call == "ElectionTimeout":
            self._server.election_timeout()
        elif call == "Propose":
            self._server.propose(request["Command"])
        elif call == "Read":
            self._server.read(request["ID"])
        else:
            self._server = create(self._state, self)

    def _answer(self, request: wire.Json, create: type, guard: LoopGuard) -> wire.Json:
        self._actions = []
        answer = {"Number": request["Number"], "Actions": self._actions}
        balsa_lines.begin(self._ran, request.get("Invert", 0))
        try:
            try:
                guard.begin(len(self._state.log) + len(request.get("Message", {}).get("Entries", ())))
                self._call(request, create)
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
            answer["State"] = wire.encode_state(self._state, self._reported)
        except TypeError as e:
            answer.setdefault("Panic", str(e))
        return answer


def innermost(e: BaseException) -> tuple[FrameType | None, int]:
    """Return the student's line that has raised an exception."""
    own = [(frame, line) for frame, line in traceback.walk_tb(e.__traceback__) if balsa_lines.is_students(frame.f_code.co_filename)]
    return own[-1] if own else (None, 0)


class EndlessLoop(BaseException):
    """Its arguments are the frame and the first line of the loop. "except Exception" does not catch it."""


class LoopGuard:
    """Ends an endless loop, so that the judge can show the run that leads to it.

    The verdict comes from counting lines, which is the same on every machine. Counting is slow, so it
    begins only when a call has used some CPU time. Windows has no such timer: there, balsa's time limit applies.
    """

    def __init__(self) -> None:
        self.ticks = self.left = 0
        self.running = False
        self.seen: dict[FrameType, int] = {}
        if sys.platform != "win32":
            signal.signal(signal.SIGVTALRM, self.tick)
            signal.setitimer(signal.ITIMER_VIRTUAL, 0.005, 0.005)

    def begin(self, entries: int) -> None:
        self.running, self.ticks, self.left = True, 0, 20_000 + 200 * entries

    def end(self) -> None:
        self.running = False
        if self.ticks > 1:
            sys.settrace(None)
            self.seen.clear()

    def close(self) -> None:
        if sys.platform != "win32":  # the signal would kill an interpreter that is shutting down
            signal.setitimer(signal.ITIMER_VIRTUAL, 0)

    def tick(self, _signal: int, frame: FrameType | None) -> None:
        self.ticks += self.running
        if self.running and self.ticks == 2:
            sys.settrace(self.count)
            while frame:
                frame.f_trace, frame = self.count, frame.f_back

    def count(self, frame: FrameType, event: str, _argument: object) -> Any:
        if not self.running or not balsa_lines.is_students(frame.f_code.co_filename):
            return None
        if event == "return":
            self.seen.pop(frame, None)
        elif event == "line":
            self.left -= 1
            if self.left < 10_000:  # by now, only the loop runs
                self.seen[frame] = min(frame.f_lineno, self.seen.get(frame, frame.f_lineno))
            if self.left <= 0:
                outermost = next(f for f, _ in reversed(list(traceback.walk_stack(frame))) if f in self.seen)
                raise EndlessLoop(outermost, self.seen[outermost])
        return self.count


def take_standard_streams() -> tuple[TextIO, TextIO]:
    """Return the streams of the protocol. Whatever the student prints then goes to the standard error."""
    requests, answers = os.fdopen(os.dup(0), encoding="utf-8"), os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    sys.stdout = sys.stderr = os.fdopen(2, "w", buffering=1, encoding="utf-8", errors="backslashreplace", closefd=False)
    return requests, answers


def load_server() -> type:
    sys.path.insert(0, os.getcwd())  # course is imported already, so the student's copy has no effect
    if os.environ.get("BALSA_LINES"):
        balsa_lines.instrument_imports()
    try:
        server = getattr(importlib.import_module("server"), "Server", None)
    except Exception as e:  # noqa: BLE001
        own = [f for f in traceback.extract_tb(e.__traceback__) if balsa_lines.is_students(f.filename)]
        sys.exit("".join(traceback.format_list(own) + traceback.format_exception_only(type(e), e)).rstrip())
    if not isinstance(server, type) or not all(hasattr(server, name) for name in METHODS):
        sys.exit("server.py needs a class Server with the methods " + ", ".join(METHODS))
    return server


def main() -> None:
    requests, answers = take_standard_streams()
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


if __name__ == "__main__":
    main()
