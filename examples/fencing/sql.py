"""Rejects a late write in SQL by comparing fencing tokens."""

import os
import sqlite3

import zkcoord

FENCE = """INSERT INTO fences VALUES (:name, :token)
    ON CONFLICT (name) DO UPDATE SET token = excluded.token WHERE fences.token <= excluded.token"""

database = sqlite3.connect(":memory:")
database.execute("CREATE TABLE fences (name VARCHAR(200) PRIMARY KEY, token BIGINT NOT NULL)")
database.execute("CREATE TABLE reports (body TEXT)")


class LateWrite(Exception):
    """A later holder of the lock has written."""


def save(body: str, token: int) -> None:
    """Stores the report, unless a later holder has written."""
    with database:  # one transaction
        if database.execute(FENCE, {"name": "report", "token": token}).rowcount == 0:
            raise LateWrite
        database.execute("DELETE FROM reports")
        database.execute("INSERT INTO reports VALUES (:body)", {"body": body})


with zkcoord.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181")) as client:
    mutex = client.mutex("/locks/report")
    with mutex.acquire(timeout=5) as first:
        save("draft", first.token)
    with mutex.acquire(timeout=5) as second:
        save("final", second.token)
    try:
        save("draft", first.token)  # as if the first holder had been paused until now
    except LateWrite:
        print("refused a late write")

print(database.execute("SELECT body FROM reports").fetchone()[0])  # final
database.close()
