"""Ends an endless loop in the student's code."""

from __future__ import annotations

import signal
import sys
import traceback
from types import FrameType
from typing import Any

import balsa_lines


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
