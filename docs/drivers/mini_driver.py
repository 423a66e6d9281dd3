"""Driver for the small server, cmd/balsa-mini. Its arguments are the API addresses of the nodes."""
import http.client
import json
import os
import sys
import urllib.parse

addresses = sys.argv[1:]
address = addresses[int(os.environ["BALSA_CLIENT"]) % len(addresses)]
connection = http.client.HTTPConnection(address, timeout=2.5)


def answer(request: dict[str, str]) -> dict[str, object]:
    if request["kind"] == "get":
        connection.request("GET", "/api/consistent_read/" + urllib.parse.quote(request["key"]))
    elif request["kind"] == "put":
        connection.request("POST", "/api/write", json.dumps({"key": request["key"], "value": request["value"]}))
    else:
        return {"outcome": "unsupported"}
    response = connection.getresponse()
    body = json.load(response)
    if "value" in body:
        return {"outcome": "ok", "found": True, "value": body["value"]}
    if response.status == 200 or body["type"] == "/problems/key-not-found":
        return {"outcome": "ok"}
    return {"outcome": "failed" if response.status == 503 else "unknown"}


for line in sys.stdin:
    try:
        result = answer(json.loads(line))
    except (OSError, http.client.HTTPException) as error:
        connection.close()  # the next request opens it again
        result = {"outcome": "failed" if isinstance(error, ConnectionRefusedError) else "unknown"}
    print(json.dumps(result), flush=True)
