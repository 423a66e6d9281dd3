import logging
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPException
from threading import Event, Thread

from client import Problem, call, read
from session import Session


class LockLost(Exception):
    pass


@contextmanager
def lock(name: str, holder: str, seconds: int = 10, lost: Event | None = None) -> Iterator[int]:
    """Waits for a lock, and yields its token. If the lock is lost, sets lost, and raises LockLost after the block."""
    while True:
        while read(name)[1] != 0:
            time.sleep(0.1)
        with closing(Lease(name, seconds, lost or Event())) as lease:
            if token := lease.take(holder):
                yield token
                if lease.lost.is_set() or read(name)[1] != token:
                    raise LockLost(name)
                return


class Lease:
    """A session that renews itself, for one attempt to take a lock."""

    def __init__(self, name: str, seconds: int, lost: Event) -> None:
        self.name, self.seconds, self.lost = name, seconds, lost
        self.renewed = time.monotonic()  # when the last successful request was sent
        self.session = Session(f"{seconds}s")
        self.token: int | None = None
        self.closed = Event()
        Thread(target=self.keep, daemon=True).start()

    def age(self) -> float:
        return (time.monotonic() - self.renewed) / self.seconds

    def take(self, holder: str) -> int | None:
        token = self.session.put_if(self.name, 0, self.name, holder, owned=True)
        self.token = token if self.age() < 0.8 else None
        return self.token

    def keep(self) -> None:
        # Renewals overlap, each on another node. With a timeout instead, a silent node
        # would use up the ttl, or a slow cluster would never respond in time.
        # A copy at every step would overload a link that is already slow.
        waiting = 0
        while not self.closed.wait(self.seconds / 10):
            if self.age() < 0.25:
                waiting = 0
            elif self.age() < 0.85 or not self.token:
                if waiting % 2 == 0:
                    Thread(target=self.renew, args=(waiting // 2,), daemon=True).start()
                waiting += 1
            else:
                self.lose("no node has renewed its session in time")

    def renew(self, skip: int) -> None:
        sent = time.monotonic()
        try:
            call("PUT", f"/api/sessions/{self.session.id}", skip=skip)
            self.renewed = max(self.renewed, sent)
            if self.token and read(self.name)[1] != self.token:
                self.lose("its key was changed or deleted")
        except (Problem, OSError, HTTPException) as error:
            if isinstance(error, Problem) and error.type == "/problems/session-not-found":
                self.lose("its session has ended")

    def lose(self, reason: str) -> None:
        if self.token and not self.closed.is_set():
            self.closed.set()  # the session is left to expire, because the cluster may be unreachable
            logging.getLogger(__name__).warning("the lock %r is lost: %s", self.name, reason)
            self.lost.set()

    def close(self) -> None:
        if self.closed.is_set():
            return
        self.closed.set()
        try:
            self.session.close()  # deletes the key
        except (Problem, OSError, HTTPException) as error:  # raising it could replace a KeyboardInterrupt
            logging.getLogger(__name__).warning("the lock %r is left to expire: %s", self.name, error)
