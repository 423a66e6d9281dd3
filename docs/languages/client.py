import json
import logging
import os
import time
from http.client import HTTPException
from io import BytesIO
from typing import Any
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import ProxyHandler, Request, build_opener

NODES = os.environ["NODES"].replace(",", " ").split()
headers = {"Content-Type": "application/json"}
if token := os.environ.get("BALSA_TOKEN"):
    headers["Authorization"] = f"Bearer {token}"
current = 0
opener = build_opener(ProxyHandler({}))  # urlopen would use $http_proxy, even for localhost


class Problem(Exception):
    def __init__(self, response: HTTPError) -> None:
        text = response.read().decode(errors="replace")
        super().__init__(f"{response.code} {text}")
        self.status = response.code
        ours = response.headers.get_content_type() == "application/problem+json"
        self.type: str = json.loads(text)["type"] if ours else ""


def send(request: Request, timeout: float = 10) -> Any:
    if isinstance(data := request.data, bytes):
        request.data = BytesIO(data)  # the timeout then applies to each block, not to the whole upload
        request.add_header("Content-Length", str(len(data)))
    try:
        response = opener.open(request, timeout=timeout)
    except HTTPError as error:
        response = error
    with response:
        # A proxy's status says nothing about the key, or about whether a write has happened.
        # But a request that is too large for it will stay so.
        if "Balsa-Node" not in response.headers and response.status not in (413, 414, 431):
            raise ConnectionError(f"a proxy responds with status {response.status}")
        if isinstance(response, HTTPError):
            raise Problem(response)
        if cluster := response.headers["Balsa-Cluster"]:
            headers.setdefault("Balsa-Cluster", cluster)
        return json.load(response)


def call(method: str, path: str, body: object = None, idempotency_key: str = "", skip: int = 0) -> Any:
    """Sends a request. If that is safe, repeats it on other nodes for a minute. Begins skip nodes further on."""
    global current
    safe = method == "GET" or idempotency_key or path.startswith("/api/sessions")
    data = None if body is None else json.dumps(body).encode()
    extra = {"Idempotency-Key": idempotency_key} if idempotency_key else {}
    deadline, refusals, warn_at = time.monotonic() + 60, 0, 0.0
    node = (current + skip) % len(NODES)
    timeout = 10
    while True:
        try:
            result = send(Request(NODES[node] + path, data, headers | extra, method=method), timeout)
            current = node
            return result
        except (Problem, OSError, HTTPException) as error:
            if isinstance(error, Problem):
                if (error.type == "/problems/compacted" or error.status == 421) and refusals < len(NODES):
                    refusals += 1  # another node may still have the changes, or belong to the right cluster
                elif error.status not in (408, 429, 500, 503, 504):
                    raise
            elif isinstance(getattr(error, "reason", error), TimeoutError):
                timeout *= 2  # the node may only be slow, and the next attempt would then fail, too
            warn_at = warn_at or time.monotonic() + 5  # a failover takes less
            if time.monotonic() > warn_at:
                logging.getLogger(__name__).warning("still retrying %s %s; %s: %s", method, path, NODES[node], error)
                warn_at = 0
            current = node = (node + 1) % len(NODES)
            if not safe or time.monotonic() > deadline:
                raise
        time.sleep(0.1)


def read(key: str) -> tuple[str | None, int]:
    """Returns the value and the revision, which is 0 if the key does not exist."""
    try:
        item = call("GET", "/api/read/" + quote(key, safe=""))
    except Problem as problem:
        if problem.type == "/problems/key-not-found":
            return None, 0
        raise
    return item["value"], item["revision"]
