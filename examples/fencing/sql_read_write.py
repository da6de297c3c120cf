"""Rejects late writes in SQL under a read-write lock, whose readers write too."""

import os
import sqlite3

import zkcoord

READER_FENCE = """INSERT INTO rw_fences (name, writer, largest) VALUES (:name, 0, :token)
    ON CONFLICT (name) DO UPDATE
    SET largest = CASE WHEN rw_fences.largest < :token THEN :token ELSE rw_fences.largest END
    WHERE rw_fences.writer <= :token"""
WRITER_FENCE = """INSERT INTO rw_fences (name, writer, largest) VALUES (:name, :token, :token)
    ON CONFLICT (name) DO UPDATE SET writer = :token, largest = :token
    WHERE rw_fences.largest <= :token"""

database = sqlite3.connect(":memory:")
database.execute(
    "CREATE TABLE rw_fences (name VARCHAR(200) PRIMARY KEY, writer BIGINT NOT NULL, largest BIGINT NOT NULL)"
)
database.execute("CREATE TABLE sales (amount INTEGER)")


class LateWrite(Exception):
    """A later holder that excludes this one has written."""


def append(amount: int, token: int) -> None:
    """Adds a row. Many loaders may do so at once, under the read lock."""
    with database:  # one transaction
        if database.execute(READER_FENCE, {"name": "sales", "token": token}).rowcount == 0:
            raise LateWrite
        database.execute("INSERT INTO sales VALUES (:amount)", {"amount": amount})


def compact(token: int) -> None:
    """Replaces all rows with their sum, under the write lock."""
    with database:
        if database.execute(WRITER_FENCE, {"name": "sales", "token": token}).rowcount == 0:
            raise LateWrite
        (total,) = database.execute("SELECT SUM(amount) FROM sales").fetchone()
        database.execute("DELETE FROM sales")
        database.execute("INSERT INTO sales VALUES (:amount)", {"amount": total})


hosts = os.environ.get("ZKCOORD_HOSTS", "localhost:2181")
with zkcoord.connect(hosts) as client, zkcoord.connect(hosts) as other:
    sales = client.rw_lock("/locks/sales")
    with sales.read.acquire(timeout=5) as slow, other.rw_lock("/locks/sales").read.acquire(timeout=5) as fast:
        append(1, fast.token)
        append(2, slow.token)  # the smaller token, but still a valid reader
    with sales.write.acquire(timeout=5) as writer:
        compact(writer.token)
    try:
        append(100, fast.token)  # as if this reader had been paused until now
    except LateWrite:
        print("refused a late reader")

    with sales.read.acquire(timeout=5) as reader:
        append(4, reader.token)
    try:
        compact(writer.token)  # as if the writer had been paused until now
    except LateWrite:
        print("refused a late writer")

print([amount for (amount,) in database.execute("SELECT amount FROM sales")])  # [3, 4]
database.close()
