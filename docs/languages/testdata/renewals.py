"""Checks that a lock tries each of three silent nodes once before it is lost. No real time passes."""
from threading import Event
from unittest.mock import Mock, patch

import lock

with patch("lock.Session"), patch("lock.Thread") as thread, patch("lock.time") as clock:
    clock.monotonic.return_value = 0
    lease = lock.Lease("name", 10, Event())
    lease.token = 1
    thread.reset_mock()

    def wait(seconds: float) -> bool:
        clock.monotonic.return_value += seconds
        return lease.lost.is_set()

    lease.closed = Mock(wait=wait, is_set=lambda: False)
    lease.keep()
    skips = [call.kwargs["args"] for call in thread.call_args_list]
    assert skips == [(0,), (1,), (2,)], skips
