"""One client for each process, for programs whose workers are forked."""

import os
import threading
from collections.abc import Sequence
from datetime import timedelta
from typing import TypedDict, Unpack

from zkcoord._interpreter.secrets import takes_secrets
from zkcoord.client import Client, connect
from zkcoord.errors import ForkedError
from zkcoord.literals import Acl
from zkcoord.sasl import Sasl
from zkcoord.sasl import native as native_sasl
from zkcoord.tls import Tls


class _Options(TypedDict, total=False):
    session_timeout: float | timedelta
    connect_timeout: float | timedelta
    grace_period: float | timedelta | None
    identity: str | None
    auth: tuple[str, str | bytes] | Sequence[tuple[str, str | bytes]] | None
    sasl: Sasl | None
    tls: Tls | None
    acl: Acl | None
    max_ephemeral_bytes: int
    wait: bool


class _Registry:
    """Clients by their arguments. It connects one at a time."""

    def __init__(self) -> None:
        # A list, because arguments need not be hashable.
        self._clients: list[tuple[object, Client]] = []
        # By process id: a child may inherit a lock that is held, or one from before gevent's patching.
        self._locks: dict[int, threading.RLock] = {}

    def get(self, hosts: str, options: _Options) -> Client:
        arguments = {**options, "hosts": hosts, "sasl": native_sasl(options.get("sasl"))}
        if client := self._find(arguments):
            return client
        with self._locks.setdefault(os.getpid(), threading.RLock()):
            if client := self._find(arguments):
                return client
            new = connect(hosts, **options)
            # A signal handler or an unpatched greenlet reenters the lock, and may have connected meanwhile.
            if client := self._find(arguments):
                new.close()
                return client
            new._is_shared = True
            self._clients = [*(entry for entry in self._clients if _is_open(entry[1])), (arguments, new)]
            return new

    def _find(self, arguments: object) -> Client | None:
        for given, client in self._clients:
            if given == arguments and _is_open(client):
                return client
        return None


# Two, so that an event loop is never blocked by a thread that waits for a server.
_waiting, _immediate = _Registry(), _Registry()


@takes_secrets
def shared_client(hosts: str, **options: Unpack[_Options]) -> Client:
    """Returns this process's client for these arguments, and connects on first use.

    Call it wherever you need the client. It is safe under threads, gevent and ``fork()``. The client belongs to the
    process, so the end of a ``with`` block leaves it open. It is closed when the interpreter exits; if you call
    ``close()`` earlier, the next call replaces it. Celery's children and uvicorn skip exit handlers, so close it in
    their shutdown hooks.

    Django has no such hook, so wrap its ASGI application to handle ``lifespan.shutdown``.

    Args:
        hosts: The servers, as for :func:`connect`.
        **options: Those of :func:`connect`, except that ``wait`` defaults to ``False``.

    Raises:
        InvalidArgument: An argument is invalid.

    Example::

        zkcoord.shared_client("zk1:2181,zk2:2181/app").counter("/counters/runs").increment()
    """
    wait = options.setdefault("wait", False)
    return (_waiting if wait is True else _immediate).get(hosts, options)


def _is_open(client: Client) -> bool:
    try:
        return client.state != "closed"
    except ForkedError:
        return False
