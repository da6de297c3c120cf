"""A running recipe, and the steps with which a test disturbs one of its requests."""

import itertools
import os
import signal
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack, closing
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import psycopg
import zkcoord
from processes import free_port
from recipes import Recipe, serving, write_project
from zkcoord_testkit import ZooKeeper

OPENING_BALANCE = 100
# Well above the timeouts of the recipes.
PATIENCE = 30
SUCCESS = (200, 201)


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain until {what}"
        time.sleep(0.2)


class Service:
    """A recipe's web server, which has an account and a chroot of its own."""

    def __init__(self, recipe: Recipe, account: int, folder: Path, client: zkcoord.Client) -> None:
        self.recipe, self.account, self.folder = recipe, account, folder
        self.port = free_port()
        self.mutex = client.mutex(f"/{account}{recipe.lock.format(account)}") if recipe.lock else None
        self.callers = (f"2001:db8:{number:x}::1" for number in itertools.count(1))
        self.process: subprocess.Popen[bytes] | None = None
        self.running = ExitStack()
        write_project(recipe.server, recipe.code, folder)

    def start(self) -> None:
        """Starts the server, again if it has failed an earlier event."""
        if self.process is None or self.process.poll() is not None:
            account = str(self.account)
            hosts = f"{os.environ['ZKCOORD_HOSTS']}/{account}"
            settings = {"ACCOUNT": account, "PGAPPNAME": account, "ZKCOORD_HOSTS": hosts}
            server = serving(self.recipe.server.command, self.folder, self.port, **settings)
            self.process = self.running.enter_context(server)

    def send(self, caller: str | None = None) -> HTTPConnection:
        # Each request has another address by default, so that rate limits let it pass.
        headers = {"X-Forwarded-For": caller or next(self.callers)}
        connection = HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)
        connection.request(*self.recipe.request.format(self.account).split(), headers=headers)
        return connection

    def time_out(self) -> None:
        """Times the latest request out."""
        assert self.process
        if (worker := self.folder / "worker.pid").exists():
            os.kill(int(worker.read_text()), signal.SIGABRT)  # as gunicorn does after its timeout
        else:
            self.process.send_signal(signal.SIGALRM)


class Trial:
    """One event for one recipe, while a request is in the lock's ``queue``, in a ``statement`` or in its ``commit``."""

    def __init__(self, service: Service, moment: str, database: psycopg.Connection) -> None:
        self.service, self.moment, self.database = service, moment, database
        self.account, self.mutex = service.account, service.mutex
        self.obstacle = ExitStack()
        self.open: list[HTTPConnection] = []
        self.answers: list[int | None] = []
        # The requests that may or may not have made a deposit, because their callers have given up.
        self.abandoned = 0

    def answer(self, connection: HTTPConnection) -> int | None:
        """Returns the status of a response, or ``None`` if it breaks off."""
        with closing(connection):
            try:
                response = connection.getresponse()
                status, body = response.status, response.read()
                assert status != 429 or response.getheader("Retry-After"), "a refusal has no Retry-After"
            except (ConnectionError, HTTPException):
                status, body = None, b""
            except TimeoutError:
                raise AssertionError("the request is never answered") from None
        assert status not in SUCCESS or self.service.recipe.body in (None, body), "a partial body looks whole"
        self.answers.append(status)
        return status

    def prepare(self) -> None:
        self.service.start()
        self.database.execute("DELETE FROM accounts WHERE id = %s", [self.account])
        self.database.execute("DELETE FROM deposits WHERE account = %s", [self.account])
        self.database.execute("INSERT INTO accounts VALUES (%s, %s)", [self.account, OPENING_BALANCE])

    def begin(self) -> None:
        """Sends a request, and stops it at the moment."""
        if self.moment == "queue":
            mutex = self.mutex
            assert mutex
            self.obstacle.enter_context(mutex.acquire(timeout=PATIENCE))
            self.open.append(self.service.send())
            wait_until(lambda: len(mutex.inspect()) == 2, "the request waits for the lock")
        elif self.service.recipe.has_database:
            key = [self.account, self.moment]
            self.database.execute("SELECT pg_advisory_lock(%s, hashtext(%s))", key)
            self.obstacle.callback(self.database.execute, "SELECT pg_advisory_unlock(%s, hashtext(%s))", key)
            self.open.append(self.service.send())
            waiting = "SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND classid = %s AND NOT granted"
            wait_until(lambda: self.database.execute(waiting, [self.account]).rowcount, "the request stops")

    def resume(self) -> None:
        self.obstacle.close()
        while self.open:
            self.answer(self.open.pop())

    def abort(self) -> None:
        """Stops the server after a failure, so that a lock which it has kept does not fail the next event too."""
        self.obstacle.close()
        for connection in self.open:
            connection.close()
        self.service.running.close()

    def expect_rollback(self) -> None:
        if self.service.recipe.checks_guard and self.moment == "statement":
            assert self.answers == [503], f"a lock lost before the commit is answered with {self.answers}"

    def expect_success(self) -> None:
        assert self.answers[-1] in SUCCESS, f"a committed request is answered with {self.answers}"

    def expire_session(self, zookeeper: ZooKeeper) -> None:
        mutex = self.mutex
        assert mutex
        [holder] = mutex.inspect()
        zookeeper.expire(holder.session_id)
        wait_until(lambda: not mutex.inspect(), "the session has expired")

    def call_during_the_outage(self) -> None:
        status = self.answer(self.service.send())
        assert status == (503 if self.mutex else 200), f"an outage is answered with {status}"

    def drop_connections(self) -> None:
        """Ends the connection of the request, and the idle ones of its pool."""
        end = "SELECT pg_terminate_backend(pid, %s) FROM pg_stat_activity WHERE application_name = %s"
        assert self.database.execute(end, [PATIENCE * 1000, str(self.account)]).fetchall()

    def time_out(self) -> None:
        self.service.time_out()
        self.obstacle.callback(self.open.pop().close)
        self.abandoned += 1

    def leave(self) -> None:
        self.open.pop().close()
        self.abandoned += 1

    def overlap(self) -> None:
        """Sends a second request, which reads the old balance if the lock was released too early."""
        # The pauses give a fault the time to show. A correct recipe does not need them.
        time.sleep(1)
        self.open.append(self.service.send())
        time.sleep(1)

    def call_while_busy(self) -> None:
        if self.mutex:
            with self.mutex.acquire(timeout=PATIENCE):
                status = self.answer(self.service.send())
            assert status in (409, 503), f"a busy lock is answered with {status}"
        else:
            wait_until(lambda: self.answer(self.service.send("203.0.113.7")) == 429, "the limit is reached")

    def verify(self) -> None:
        """Checks that the lock is free, that the service works, and that its answers agree with the database."""
        assert self.service.process
        assert self.service.process.poll() is None, "the server has crashed"
        if mutex := self.mutex:
            wait_until(lambda: not mutex.inspect(), "the lock is free")
        assert self.answer(self.service.send()) in SUCCESS, f"the next request fails: {self.answers}"
        if self.service.recipe.request.startswith("POST"):
            query = "SELECT balance, (SELECT count(*) FROM deposits WHERE account = id) FROM accounts WHERE id = %s"
            [(balance, deposits)] = self.database.execute(query, [self.account])
            assert balance == OPENING_BALANCE + deposits, (
                f"{deposits} deposits have made the balance {balance}"
            )
            confirmed = sum(status in SUCCESS for status in self.answers)
            assert 0 <= deposits - confirmed <= self.abandoned, f"{deposits} deposits for {self.answers}"
