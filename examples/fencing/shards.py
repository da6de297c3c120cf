"""Processes the orders in its shards, and exits when none are left.

To watch shards move, raise the number of orders, start several copies, and kill some.
"""

import os
import sqlite3
from contextlib import closing
from typing import Any

import zkcoord

PARTITIONS = 8
DATABASE = os.environ.get("ORDERS", "orders.db")


def execute(*statements: list[Any]) -> list[Any]:
    """Runs the statements in one transaction, and returns the rows of the last."""
    with closing(sqlite3.connect(DATABASE, timeout=30)) as database, database:
        return [database.execute(*statement).fetchall() for statement in statements][-1]


execute(
    ["CREATE TABLE IF NOT EXISTS fences (part INTEGER PRIMARY KEY, token INTEGER)"],
    ["CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, done INTEGER)"],
    *(["INSERT OR IGNORE INTO orders VALUES (?, 0)", [number]] for number in range(200)),
)

# The table keeps the largest token of each partition, and refuses the writes of earlier owners.
FENCE = (
    "INSERT INTO fences VALUES (:part, :token) ON CONFLICT (part) DO UPDATE SET token = max(token, :token)"
)
PROCESS = f"""UPDATE orders SET done = done + 1
    WHERE id = (SELECT min(id) FROM orders WHERE id % {PARTITIONS} = :part AND NOT done)
    AND :token = (SELECT token FROM fences WHERE part = :part)"""


def work(shard: int, guard: zkcoord.Guard) -> None:
    """Processes one order at a time, until the shard moves."""
    owner = {"part": shard, "token": guard.token}
    while not guard.lost.wait(timeout=0.05):
        if not execute([FENCE, owner], [PROCESS, owner], ["SELECT id FROM orders WHERE NOT done LIMIT 1"]):
            shards.leave()


with zkcoord.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181")) as client:
    shards = client.shards("/orders/partitions", count=PARTITIONS)
    shards.run(work)
print(execute(["SELECT count(*) FROM orders WHERE done = 1"])[0][0], "orders were processed once")
