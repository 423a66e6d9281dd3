"""Driver for Redis or Valkey with Sentinel, whose nodes sentinel_node.sh starts.

Each argument has three ports of a node: {gossip1.port},{proxy1.port},{api1.port}.
A client asks the Sentinel of its node for the primary, and asks again after an error.
"""
from __future__ import annotations

import json
import os
import socket
import sys
from typing import Any


class Server:
    def __init__(self, port: str) -> None:
        self.stream = socket.create_connection(("127.0.0.1", int(port)), timeout=2).makefile("rwb")

    def call(self, *words: str) -> Any:
        self.stream.write((f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words)).encode())
        self.stream.flush()
        return self.read()

    def read_line(self) -> str:
        line = self.stream.readline().decode()
        if not line.endswith("\r\n"):
            raise OSError("connection closed")
        return line[:-2]

    def read(self) -> Any:
        line = self.read_line()
        if line[0] == "-":
            raise OSError(line)
        if line[0] == "*":
            return [self.read() for _ in range(int(line[1:]))]
        if line[0] == "$":
            return None if line == "$-1" else self.read_line()
        return line[1:]

def find_primary(nodes: list[list[str]]) -> tuple[Server, str]:
    sentinel = Server(nodes[int(os.environ["BALSA_CLIENT"]) % len(nodes)][0])
    proxy = sentinel.call("SENTINEL", "get-master-addr-by-name", "m")[1]
    number = [node[1] for node in nodes].index(proxy)
    primary = Server(nodes[number][2])  # not through the proxy, which a partition cuts
    if primary.call("ROLE")[0] != "master":
        raise OSError("not the primary")
    return primary, f"n{number + 1}"

def answer(primary: Server, request: dict[str, str]) -> dict[str, Any]:
    if request["kind"] == "get":
        value = primary.call("GET", request["key"])
        return {"outcome": "ok", "found": value is not None, "value": value}
    if request["kind"] == "put":
        primary.call("SET", request["key"], request["value"])
    elif request["kind"] == "delete":
        primary.call("DEL", request["key"])
    else:
        return {"outcome": "unsupported"}
    return {"outcome": "ok"}

found = None
for line in sys.stdin:
    try:
        found = found or find_primary([argument.split(",") for argument in sys.argv[1:]])
        result = answer(found[0], json.loads(line)) | {"node": found[1]}
    except OSError as error:
        print(error, file=sys.stderr)
        found, result = None, {"outcome": "unknown" if found else "failed"}
    print(json.dumps(result), flush=True)
