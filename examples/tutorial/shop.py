"""A payment service; see README.md. Run it with `uvicorn --factory shop:main`."""

import logging
import os
import sqlite3
import threading
import uuid
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass
from typing import Annotated, Any

import zkcoord
from fastapi import FastAPI, Header, HTTPException

CLAIM = """INSERT INTO orders (id, token) VALUES (?, ?)
    ON CONFLICT (id) DO UPDATE SET token = excluded.token WHERE orders.token <= excluded.token
    RETURNING receipt"""
SAVE = "UPDATE orders SET receipt = ? WHERE id = ? AND token = ? RETURNING id"
REPORT = "INSERT INTO reports SELECT CURRENT_TIMESTAMP, count(receipt) FROM orders"


def charge(order: int) -> str:
    """Stands in for a payment provider, and returns a receipt."""
    print("charging order", order)
    return uuid.uuid4().hex


@dataclass
class Shop:
    """What one instance of the service depends on. Tests override the defaults."""

    client: zkcoord.Client
    database: str = "shop.db"
    charge: Callable[[int], str] = charge
    schedule: str = "0 2 * * *"
    timeout: float = 2

    def sql(self, statement: str, *values: object) -> list[Any]:
        """Runs one statement in its own transaction, and returns its rows."""
        with closing(sqlite3.connect(self.database, timeout=30)) as database, database:
            return database.execute(statement, values).fetchall()


def pay(shop: Shop, order: int) -> str | None:
    """Returns the order's receipt, or None if a later holder has taken over."""
    mutex, saved = shop.client.mutex(f"/locks/orders/{order}"), None
    # The release can raise LockLost after the receipt is saved.
    with suppress(zkcoord.LockLost), mutex.acquire(timeout=shop.timeout) as guard:
        if claimed := shop.sql(CLAIM, order, guard.token):
            guard.check()
            receipt = claimed[0][0] or shop.charge(order)
            saved = receipt if shop.sql(SAVE, receipt, order, guard.token) else None
    return saved


def is_allowed(shop: Shop, user: str) -> bool:
    """Takes one of the user's permits."""
    path = zkcoord.key_path("/limits", f"user-{user}")
    limiter = shop.client.rate_limiter(path, permits=5, per=60, on_unreachable="allow")
    return limiter.check(timeout=shop.timeout).allowed


@asynccontextmanager
async def lifespan(shop: Shop) -> AsyncIterator[None]:
    """Serves the nightly job for as long as the app runs."""
    job = shop.client.once("/jobs/report", schedule=shop.schedule, max_delay=3600)
    serving = threading.Thread(target=job.serve, args=[lambda guard: shop.sql(REPORT)], daemon=True)
    serving.start()
    yield
    job.leave()
    serving.join()
    shop.client.close()


def create_app(shop: Shop) -> FastAPI:
    """Creates the tables and the HTTP API."""
    shop.sql("CREATE TABLE IF NOT EXISTS orders (id BIGINT PRIMARY KEY, token BIGINT NOT NULL, receipt TEXT)")
    shop.sql("CREATE TABLE IF NOT EXISTS reports (written TEXT, paid BIGINT)")
    app = FastAPI(lifespan=lambda _: lifespan(shop))

    # A real service would take the user from its authentication.
    @app.post("/orders/{order}/payment")
    def payment(order: int, user: Annotated[str, Header()] = "guest") -> dict[str, str]:
        if not is_allowed(shop, user):
            raise HTTPException(429)
        try:
            receipt = pay(shop, order)
        except zkcoord.AcquireTimeout as error:
            raise HTTPException(503 if error.unreachable else 409) from None
        if receipt is None:
            raise HTTPException(409)
        return {"receipt": receipt}

    return app


def main() -> FastAPI:
    """Connects without waiting, so that the service can start during an outage."""
    logging.basicConfig()
    client = zkcoord.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181/shop"), wait=False)
    return create_app(Shop(client))
