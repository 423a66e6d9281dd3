"""Cancels its work under the given lock, and checks that it gets its own exception."""

import sys
from contextlib import suppress
from threading import Event

from lock import lock

lost = Event()
with suppress(KeyboardInterrupt), lock(sys.argv[1], "Python", 600, lost):
    lost.set()  # as another lock that shares the event would
    raise KeyboardInterrupt
