"""Driver for SQLite. A library has no server, so the node only waits.

Run it with: balsa torture --faults power --node "sleep infinity"
    --driver "python3 sqlite_driver.py {dir1}/db EXTRA"
"""

import json
import sqlite3
import sys

path, synchronous = sys.argv[1:]
db = sqlite3.connect(path, timeout=2, isolation_level=None)
db.execute("PRAGMA journal_mode = DELETE")
db.execute(f"PRAGMA synchronous = {synchronous}")
db.execute("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value TEXT)")

WRITES = {
    "put": "REPLACE INTO kv VALUES (:key, :value)",
    "delete": "DELETE FROM kv WHERE key = :key",
    "create": "INSERT OR IGNORE INTO kv VALUES (:key, :value)",
    "compare-and-set": "UPDATE kv SET value = :value WHERE key = :key AND value = :from",
    "compare-and-delete": "DELETE FROM kv WHERE key = :key AND value = :from",
}


def answer(request: dict[str, str]) -> dict[str, object]:
    kind = request["kind"]
    if kind == "get":
        rows = db.execute("SELECT value FROM kv WHERE key = :key", request).fetchall()
        return {"outcome": "ok", "found": bool(rows), "value": rows[0][0] if rows else None}
    if kind not in WRITES:
        return {"outcome": "unsupported"}
    changed = db.execute(WRITES[kind], {"value": "", "from": ""} | request).rowcount
    return {"outcome": "ok" if changed or kind == "delete" else "conflict"}


for line in sys.stdin:
    try:
        result = answer(json.loads(line))
    except sqlite3.OperationalError as error:  # for example: the database is locked
        print(error, file=sys.stderr)
        result = {"outcome": "unknown"}
    print(json.dumps(result), flush=True)
