"""Holds the given lock until it is lost. Meanwhile, increments a counter and watches it."""

import sys
import time
from threading import Event, Thread

from counter import increment
from lock import lock
from session import Session
from watch import watch

name = sys.argv[1]


def count() -> None:
    session = Session()
    while True:
        sys.stdout.write(f"counted {increment(session, name + ' counter')}\n")  # print would mix the lines of threads
        sys.stdout.flush()
        time.sleep(1)


def follow(after: int) -> None:
    for change in watch(name + " counter", after):
        sys.stdout.write(f"saw {change['value']}\n")
        sys.stdout.flush()


lost = Event()
with lock(name, "Python", lost=lost) as token:
    Thread(target=count, daemon=True).start()
    Thread(target=follow, args=(token,), daemon=True).start()
    lost.wait()
