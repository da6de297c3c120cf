"""Each recipe of docs/transactions.md gets concurrent deposits, and so does a control that commits after the lock."""

import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path

import psycopg
import pytest
from processes import PATIENCE, free_port, running
from recipes import RECIPES, serving, write_project

DEPOSITS = 100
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

# For each recipe: a server with several workers, and the changes that make the control.
SETUPS = {
    "django_transaction": (
        "gunicorn --preload --workers 3 --threads 8 --bind 127.0.0.1:$PORT bank",
        {"@transaction.non_atomic_requests\n": "", "with transaction.atomic(durable=True)": "if True"},
    ),
    "fastapi_transaction": (
        "uvicorn --workers 2 --timeout-worker-healthcheck 60 --port $PORT bank:app",
        {
            "import BackgroundTasks,": "import BackgroundTasks, Depends,",
            "tasks: BackgroundTasks": "session=Depends(committing_session)",
            "with Session.begin() as session": "if True",
            "tasks.add_task(send_receipt, number)": "",
        },
    ),
    "express_transaction": (
        "node bank.mjs",
        {
            "mutex.run(async (guard) => {": "transaction({ check() {} }, async (db) => {",
            "transaction(guard, (db) => deposit(db, number))": "mutex.run(() => deposit(db, number))",
            "    response.send('deposited\\n')\n  }, { timeout: 5_000 })": "  })\n  response.send()",
        },
    ),
}


@pytest.fixture(autouse=True)
def _start_empty(database: psycopg.Connection, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    database.execute("DELETE FROM accounts WHERE id = 7; INSERT INTO accounts VALUES (7, 0)")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))


def check_balance(database: psycopg.Connection, name: str, is_control: bool) -> None:
    [(balance,)] = database.execute("SELECT balance FROM accounts WHERE id = 7")
    print(f"\n{name}{', control' * is_control}: {DEPOSITS - balance} of {DEPOSITS} deposits lost")
    assert 0 < balance < DEPOSITS if is_control else balance == DEPOSITS


@pytest.mark.parametrize("is_control", [False, True], ids=["recipe", "control"])
@pytest.mark.parametrize("name", SETUPS)
def test_concurrent_deposits(
    database: psycopg.Connection, tmp_path: Path, name: str, is_control: bool
) -> None:
    recipe, (command, changes), port = RECIPES[name], SETUPS[name], free_port()
    code = recipe.code
    for old, new in changes.items() if is_control else ():
        assert old in code
        code = code.replace(old, new)
    # The queue is longer than the recipe's timeout allows.
    write_project(recipe.server, re.sub(r"(timeout(?:=|: ))5", rf"\g<1>{PATIENCE}", code), tmp_path)

    def deposit(_: int) -> int:
        with closing(HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
            connection.request("POST", "/accounts/7/deposits")
            response = connection.getresponse()
            response.read()
            return response.status

    with serving(command, tmp_path, port), ThreadPoolExecutor(DEPOSITS) as pool:
        assert list(pool.map(deposit, range(DEPOSITS))) == [200] * DEPOSITS
    check_balance(database, name, is_control)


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
