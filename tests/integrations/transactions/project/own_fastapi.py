"""The user's own code that the recipes for FastAPI call."""

import os
from collections.abc import AsyncIterator, Iterator

from psycopg import AsyncConnection
from sqlalchemy import create_engine, orm
from zkcoord import aio

Session = orm.sessionmaker(create_engine("postgresql+psycopg://"))


class Base(orm.DeclarativeBase):
    pass


class Account(Base):
    __tablename__ = "accounts"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    balance: orm.Mapped[int]


def committing_session() -> Iterator[orm.Session]:
    with Session.begin() as session:
        yield session


async def send_receipt(number: int) -> None:
    # This would wait forever if the request still held the lock.
    async with aio.shared_client(os.environ["ZKCOORD_HOSTS"]).mutex(f"/locks/accounts/{number}"):
        pass


async def send_reminders(fence: int) -> None:
    print("reminders", fence)


async def charge(order: int, fence: int) -> int:
    """Ignores the fence, so that only the lock protects the balance."""
    async with await AsyncConnection.connect() as database:
        rows = await database.execute("SELECT balance FROM accounts WHERE id = %s", [order])
        [(balance,)] = await rows.fetchall()
        await database.execute("UPDATE accounts SET balance = %s WHERE id = %s", [balance + 1, order])
    return fence


async def deposit_without_lock(number: int) -> None:
    async with await AsyncConnection.connect() as database:
        await database.execute("UPDATE accounts SET balance = balance + 1 WHERE id = %s", [number])


async def read_rows() -> AsyncIterator[str]:
    yield "first\n"
    async with await AsyncConnection.connect() as database:
        await database.execute("SELECT pause(%s, 'statement')", [os.environ["ACCOUNT"]])
    yield "last\n"
