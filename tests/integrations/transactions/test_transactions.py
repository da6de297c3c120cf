"""Each recipe of docs/transactions.md gets concurrent deposits, and so does a control that commits after the lock."""

import os
import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import psycopg
import pytest
from processes import PATIENCE, ROOT, free_port, postgresql, running
from zkcoord_testkit import Kit

DEPOSITS = 100
# The trigger makes a commit take 30 ms, as with a synchronous replica.
SCHEMA = """
CREATE TABLE accounts (id integer PRIMARY KEY, balance integer);
INSERT INTO accounts VALUES (7, 0);
CREATE FUNCTION replicate() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.03); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER replicate AFTER UPDATE ON accounts INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION replicate();
"""
DJANGO_PROJECT = """
import os, zkcoord
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import models
from django.urls import path

database = {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "ATOMIC_REQUESTS": True}
hosts = os.environ["ZKCOORD_HOSTS"]
settings.configure(DATABASES={"default": database}, ROOT_URLCONF="bank", ZKCOORD_HOSTS=hosts)
application = get_wsgi_application()
zkcoord.shared_client(hosts).counter("/starts").increment()  # the workers inherit a connected client

class Account(models.Model):
    balance = models.IntegerField()

    class Meta:
        app_label, db_table = "bank", "accounts"
"""
DJANGO_URLS = 'urlpatterns = [path("accounts/<int:number>/deposits", deposit)]'
FASTAPI_PROJECT = """
import asyncio
from sqlalchemy import create_engine, orm

Session = orm.sessionmaker(create_engine("postgresql+psycopg://"))

class Account(orm.declarative_base()):
    __tablename__ = "accounts"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    balance: orm.Mapped[int]

def committing_session():
    with Session.begin() as session:
        yield session

async def send_receipt(number):
    # This would wait forever if the request still held the lock.
    async with app.state.zkcoord.mutex(f"/locks/accounts/{number}"):
        pass
"""
CELERY_PROJECT = """
import os, pathlib, psycopg, zkcoord
from celery import Celery

app = Celery("bank", broker="filesystem://")
app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue"}
app.conf.worker_prefetch_multiplier = 0

def client():
    return zkcoord.shared_client(os.environ["ZKCOORD_HOSTS"])

client().counter("/starts").increment()  # the workers inherit a connected client

@app.task
@zkcoord.locked(lambda number, _: client().mutex(f"/locks/accounts/{number}"))
def deposit(number, receipt):
    with psycopg.connect() as database:
        [(balance,)] = database.execute("SELECT balance FROM accounts WHERE id = %s", [number])
        database.execute("UPDATE accounts SET balance = %s WHERE id = %s", [balance + 1, number])
    pathlib.Path(f"receipt-{receipt}.{os.getpid()}").touch()
"""

with_control = pytest.mark.parametrize("is_control", [False, True], ids=["recipe", "control"])


@pytest.fixture(scope="module")
def database() -> Iterator[psycopg.Connection]:
    with (
        Kit() as kit,
        kit.zookeeper() as zookeeper,
        postgresql() as port,
        pytest.MonkeyPatch.context() as patch,
    ):
        for name in [name for name in os.environ if name.startswith(("PG", "CELERY_", "GUNICORN_"))]:
            patch.delenv(name)
        settings = {
            "PGHOST": "127.0.0.1",
            "PGPORT": port,
            "PGUSER": "postgres",
            "ZKCOORD_HOSTS": zookeeper.hosts,
        }
        for name, value in settings.items():
            patch.setenv(name, str(value))
        with psycopg.connect(autocommit=True) as connection:
            connection.execute(SCHEMA)
            yield connection


@pytest.fixture(autouse=True)
def _start_empty(database: psycopg.Connection, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    database.execute("UPDATE accounts SET balance = 0")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))


def recipe(heading: str, changes: dict[str, str]) -> str:
    """Returns the code below a heading, with a timeout that suits a loaded machine."""
    section = (ROOT / "docs/transactions.md").read_text().split(f"\n## {heading}")[1]
    code = section.split("```")[1].partition("\n")[2]
    for old, new in changes.items():
        assert old in code
        code = code.replace(old, new)
    return re.sub(r"(timeout(?:=|: ))30", rf"\g<1>{PATIENCE}", code)


def check_balance(database: psycopg.Connection, name: str, is_control: bool) -> None:
    [(balance,)] = database.execute("SELECT balance FROM accounts")
    print(f"\n{name}{', control' * is_control}: {DEPOSITS - balance} of {DEPOSITS} deposits lost")
    assert 0 < balance < DEPOSITS if is_control else balance == DEPOSITS


def deposit_through(command: str) -> None:
    """Starts a web server at ``$PORT``, and sends it all deposits at once."""
    port = free_port()

    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    def deposit(_: int) -> int:
        with closing(HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
            connection.request("POST", "/accounts/7/deposits")
            response = connection.getresponse()
            response.read()
            return response.status

    with (
        running(["sh", "-c", f"export PORT={port}; exec {command}"], listens),
        ThreadPoolExecutor(DEPOSITS) as pool,
    ):
        assert list(pool.map(deposit, range(DEPOSITS))) == [200] * DEPOSITS


@with_control
def test_django_under_gunicorn_with_preload(database: psycopg.Connection, is_control: bool) -> None:
    wrong = {"@transaction.non_atomic_requests\n": "", "@transaction.atomic(durable=True)\n": ""}
    Path("bank.py").write_text(DJANGO_PROJECT + recipe("Django", wrong if is_control else {}) + DJANGO_URLS)
    deposit_through(
        "gunicorn --preload --workers 3 --threads 8 --log-level warning --bind 127.0.0.1:$PORT bank"
    )
    check_balance(database, "Django", is_control)


@with_control
def test_fastapi_under_uvicorn(database: psycopg.Connection, is_control: bool) -> None:
    wrong = {
        "tasks: BackgroundTasks": "tasks: BackgroundTasks, session=Depends(committing_session)",
        "with Session.begin() as session:": "if True:",
        "tasks.add_task(send_receipt, number)": "",
    }
    Path("bank.py").write_text(FASTAPI_PROJECT + recipe("FastAPI", wrong if is_control else {}))
    deposit_through(
        "uvicorn --workers 2 --timeout-worker-healthcheck 60 --log-level warning --port $PORT bank:app"
    )
    check_balance(database, "FastAPI", is_control)


@with_control
def test_express(database: psycopg.Connection, is_control: bool) -> None:
    wrong = {
        "mutex.run(() => transaction((db) => deposit(db, number)), { timeout: 30_000 })": (
            "transaction((db) => mutex.run(() => deposit(db, number)))"
        )
    }
    on_loopback = {"listen(process.env.PORT)": "listen(process.env.PORT, '127.0.0.1')"}
    Path("bank.mjs").write_text(recipe("Node", on_loopback | (wrong if is_control else {})))
    Path("node_modules").mkdir()
    for name, folder in {"zkcoord": "", "express": "node_modules/express", "pg": "node_modules/pg"}.items():
        Path("node_modules", name).symlink_to(ROOT / "bindings-node" / folder)
    deposit_through("node bank.mjs")
    check_balance(database, "Node", is_control)


def test_the_decorator_under_celery_prefork(database: psycopg.Connection) -> None:
    def workers() -> list[str]:
        return [receipt.suffix for receipt in Path().glob("receipt-*")]

    Path("queue").mkdir()
    Path("bank.py").write_text(CELERY_PROJECT)
    send = f"import bank\nfor receipt in range({DEPOSITS}): bank.deposit.delay(7, receipt)"
    subprocess.run([sys.executable, "-c", send], check=True)
    worker = ["celery", "--quiet", "--app=bank", "worker", "--pool=prefork", "--concurrency=4"]
    with running(worker, lambda: len(workers()) == DEPOSITS):
        assert len(set(workers())) > 1
    check_balance(database, "Celery", is_control=False)
