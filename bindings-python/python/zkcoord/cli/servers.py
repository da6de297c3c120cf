"""Requests to single servers, by ZooKeeper's four-letter commands ``srvr`` and ``conf``."""

from __future__ import annotations

import re
import socket
import ssl
from dataclasses import dataclass

from zkcoord.tls import Tls

_PORT = 2181
_HOST = r"(?:\[([\w:.%]+)\]|([\w.-]+))"
_NO_QUORUM = "serves no requests: it has no quorum, or is still starting"


class _NoAnswer(Exception):
    """The server accepted the connection, but nothing was received from it."""


@dataclass(frozen=True, slots=True)
class Server:
    """The answer of a server.

    Attributes:
        name: Its address.
        error: The reason why the connection failed; ``None`` if it did not.
        problem: The reason why a server that accepted the connection reported no mode.
        mode: ``"leader"``, ``"follower"``, ``"standalone"``...; ``None`` if it does not report it.
        version: The version, like ``"3.8.0"``; ``None`` if it does not report it.
        is_keeper: Whether it calls itself ClickHouse Keeper.
        sync_limit: The seconds for which it waits for a silent leader; ``None`` if it does not report them.
    """

    name: str
    error: str | None = None
    problem: str | None = None
    mode: str | None = None
    version: str | None = None
    is_keeper: bool = False
    sync_limit: float | None = None


def addresses(hosts: str) -> list[tuple[str, int]]:
    """Returns the servers of a connect string, like ``zk1:2181,[::1]:2182/app``."""
    if re.search(r"@[^/]*[:,]", hosts):
        return []  # credentials, perhaps with a slash, which connecting refuses
    listed = re.sub(r"[\w+]+://", "", hosts).partition("/")[0].replace("?backup=", ",")
    plain = [re.fullmatch(rf"\s*{_HOST}(?::(\d{{1,5}}))?\s*", part) for part in listed.split(",")]
    # Of a list that was pasted with quotes or other separators, only the servers with a port are certain.
    before_settings = re.split(r"[?#&]|[;,\s][\w.-]+=", listed)[0]
    found = plain if all(plain) else re.finditer(rf"{_HOST}:(\d{{1,5}})\b", before_settings)
    return [(match[1] or match[2], int(match[3] or _PORT)) for match in found if match]


def ask(address: tuple[str, int], timeout: float, tls: Tls | None = None) -> Server:
    """Asks a server for its mode and version, with a timeout in seconds."""
    host, port = address
    name = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    try:
        answer = _send(b"srvr", address, timeout, tls)
    except _NoAnswer as reason:
        return Server(name, problem=str(reason))
    except (OSError, OverflowError, UnicodeError) as error:
        return Server(name, error=str(getattr(error, "strerror", None) or error))
    mode, version = _find(r"^Mode: (\S+)", answer), _find(r"version: v?([\d.]+\d)", answer)
    sync_limit = _sync_limit(address, timeout, tls) if mode in ("leader", "follower") else None
    is_keeper = "ClickHouse Keeper" in answer
    problem = (
        None if mode else _NO_QUORUM if "not currently serving" in answer else "does not report its mode"
    )
    return Server(
        name, problem=problem, mode=mode, version=version, is_keeper=is_keeper, sync_limit=sync_limit
    )


def _sync_limit(address: tuple[str, int], timeout: float, tls: Tls | None) -> float | None:
    try:
        settings = _send(b"conf", address, timeout, tls)
    except (OSError, _NoAnswer):
        return None
    tick, ticks = (_find(rf"^{name}=(\d{{1,9}})$", settings) for name in ("tickTime", "syncLimit"))
    return int(tick) * int(ticks) / 1000 if tick and ticks else None


def _send(command: bytes, address: tuple[str, int], timeout: float, tls: Tls | None) -> str:
    with socket.create_connection(address, timeout=timeout) as connection:
        if tls is None:
            return _answer(command, connection)
        if context := _context(tls):
            with context.wrap_socket(connection, server_hostname=address[0]) as encrypted:
                return _answer(command, encrypted)
    raise _NoAnswer("was not checked, because Python cannot read the TLS files")


def _context(tls: Tls) -> ssl.SSLContext | None:
    """Returns ``None`` if OpenSSL cannot read the files. zkcoord reads more forms, or names their fault."""
    try:
        context = ssl.create_default_context(cafile=tls.ca)
        if tls.cert is not None:
            # Without a password, OpenSSL would ask for one on the terminal.
            context.load_cert_chain(tls.cert, tls.key, tls.key_password or b"")
    except (OSError, ValueError):
        return None
    # Python 3.13 enables checks that the client does not make.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    context.check_hostname = tls.verify_hostname
    return context


def _answer(command: bytes, connection: socket.socket) -> str:
    received = b""
    try:
        connection.sendall(command)
        while len(received) < 65536 and (more := connection.recv(4096)):
            received += more
    except TimeoutError:
        if not received:
            raise _NoAnswer(
                "is silent: it is frozen or overloaded, or expects --tls, or is no ZooKeeper"
            ) from None
    if not received:
        raise _NoAnswer("closes the connection without an answer")
    return received.decode(errors="replace")


def _find(pattern: str, text: str) -> str | None:
    match = re.search(pattern, text, re.MULTILINE)
    return match[1] if match else None
