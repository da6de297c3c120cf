"""Stops a flood of new missing keys, with a budget of misses for each caller. See docs/miss-guard.md."""

import os
import uuid
from contextlib import suppress

import zkcoord

DATABASE = {"ada": "ada@example.org"}
queries: list[str] = []


class TooManyMisses(Exception):
    """The caller has used up their budget. A web service responds with 429."""


def query(name: str) -> str | None:
    """Stands for the database."""
    queries.append(name)
    return DATABASE.get(name)


def mail_of(client: zkcoord.Client, name: str, caller: str) -> str | None:
    """Looks up a mail address. The permit is taken first, so that concurrent lookups cannot exceed the budget."""
    budget = client.rate_limiter(zkcoord.key_path("/examples/miss-budgets", caller), permits=20, per=60)
    try:
        permit = budget.reserve(1, timeout=0)
    except zkcoord.AcquireTimeout as error:
        if error.unreachable:
            raise
        raise TooManyMisses(caller) from error
    mail = client.miss_guard("/examples/absent-mails").load(name, query, timeout=10)
    if mail is not None:
        with suppress(zkcoord.ZkcoordError):  # a failure costs only one permit
            permit.settle(0)  # a hit is free
    return mail


with zkcoord.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181")) as client:
    for _ in range(200):
        with suppress(TooManyMisses):
            mail_of(client, str(uuid.uuid4()), caller="crawler")
    print(f"200 new keys, {len(queries)} queries")
    print("another caller finds", mail_of(client, "ada", caller="grace"))
