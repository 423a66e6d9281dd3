"""Driver for a key-value bucket of NATS JetStream. It reads at the leader of the bucket's stream.

Run it with: --setup "python3 nats_driver.py create ADDRESS..." --driver "python3 nats_driver.py ADDRESS..."
With the variable NO_CAS, it has only get, put and delete.
"""
from __future__ import annotations

import base64
import json
import os
import socket
import sys
import uuid
from typing import Any

NO_MESSAGE, WRONG_SEQUENCE = 10037, (10071, 10164)  # error codes of JetStream

class Server:
    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self.stream = socket.create_connection((host, int(port)), timeout=2).makefile("rwb")
        self.inbox = uuid.uuid4().hex
        self.stream.write(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n')
        self.stream.write(f"SUB {self.inbox}.* 1\r\n".encode())

    def call(self, subject: str, body: str, header: str = "", expected: tuple[int, ...] = ()) -> dict[str, Any]:
        """Publishes a message, and returns the reply. It raises errors other than the expected ones."""
        reply, head = f"{self.inbox}.{uuid.uuid4().hex}", f"NATS/1.0\r\n{header}\r\n".encode()
        message = head + body.encode()
        self.stream.write(f"HPUB {subject} {reply} {len(head)} {len(message)}\r\n".encode() + message + b"\r\n")
        while True:
            self.stream.flush()
            words = self.stream.readline().decode().split()
            if not words:
                raise OSError("connection closed")
            if words[0] == "PING":
                self.stream.write(b"PONG\r\n")
            elif words[0] in ("MSG", "HMSG"):
                data = self.stream.read(int(words[-1]) + 2)
                if words[1] == reply:
                    break
        if not data.startswith(b"{") or not data.endswith(b"\r\n"):
            raise OSError(data)  # for example: no responders
        result: dict[str, Any] = json.loads(data)
        if "error" in result and result["error"].get("err_code") not in expected:
            raise OSError(result["error"])
        return result

    def get(self, key: str) -> tuple[str | None, int]:
        """Returns the value and its version. A deleted key has a version, but no value."""
        query = json.dumps({"last_by_subj": f"$KV.t.{key}"})
        message = self.call("$JS.API.STREAM.MSG.GET.KV_t", query, expected=(NO_MESSAGE,)).get("message", {})
        return base64.b64decode(message["data"]).decode() if "data" in message else None, message.get("seq", 0)

def answer(server: Server, request: dict[str, str]) -> dict[str, Any]:
    kind, key = request["kind"], request["key"]
    if kind == "get":
        value, _ = server.get(key)
        return {"outcome": "ok", "found": value is not None, "value": value}
    header = "KV-Operation: DEL\r\n" if "delete" in kind else ""
    if kind not in ("put", "delete"):
        if os.environ.get("NO_CAS"):
            return {"outcome": "unsupported"}
        value, version = server.get(key)
        if value != request.get("from"):
            return {"outcome": "conflict"}
        header += f"Nats-Expected-Last-Subject-Sequence: {version}\r\n"
    result = server.call(f"$KV.t.{key}", request.get("value", ""), header, WRONG_SEQUENCE)
    return {"outcome": "failed" if "error" in result else "ok"}  # another version may have the same value

def create(addresses: list[str]) -> None:
    Server(addresses[0]).call("$JS.API.STREAM.CREATE.KV_t", json.dumps({
        "name": "KV_t", "subjects": ["$KV.t.>"], "max_msgs_per_subject": 1, "num_replicas": len(addresses),
        "storage": "file", "discard": "new", "allow_rollup_hdrs": True, "deny_delete": True,
    }))

def drive(addresses: list[str]) -> None:
    number, server = int(os.environ["BALSA_CLIENT"]) % len(addresses), None
    for line in sys.stdin:
        try:
            server = server or Server(addresses[number])
            result = answer(server, json.loads(line))
        except OSError as error:
            print(error, file=sys.stderr)
            server, result = None, {"outcome": "unknown" if server else "failed"}
        print(json.dumps(result | {"node": f"n{number + 1}"}), flush=True)

if sys.argv[1] == "create":
    create(sys.argv[2:])
else:
    drive(sys.argv[1:])
