"""Checks that a call succeeds if each node needs 15 s for its response. No real time passes."""
from urllib.error import URLError
from urllib.request import Request

import client

timeouts: list[float] = []


def send(request: Request, timeout: float = 10) -> str:
    timeouts.append(timeout)
    assert len(timeouts) <= 2, timeouts
    if timeout < 15:
        raise failure
    return "done"


client.send = send
failure: OSError
for failure in TimeoutError(), URLError(TimeoutError()):  # during the response, and during the request
    timeouts.clear()
    assert client.call("GET", "/api/kv/key") == "done"
    assert timeouts[0] == 10, "a silent node must be left as quickly in the next call"
