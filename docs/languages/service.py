import signal
import sys
import time
from http.client import HTTPException
from threading import Event

from client import Problem
from lock import LockLost, lock

signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # by default, SIGTERM would skip the release

while True:
    lost = Event()
    try:
        with lock("locks/leader", "service.py", lost=lost) as token:
            print("leading", token, flush=True)
            while not lost.wait(1):
                pass  # do one step of your work here
    except (LockLost, Problem, OSError, HTTPException) as error:
        if isinstance(error, Problem) and error.status == 421:
            raise  # the cluster was restored or recovered, and only a new process accepts its new ID
        print("not leading:", repr(error), flush=True)
        time.sleep(1)
