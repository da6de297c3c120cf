"""The shared code of the ``connect`` functions."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta

from zkcoord import _arguments, _zkcoord
from zkcoord._runtime import log
from zkcoord.errors import InvalidArgument
from zkcoord.sasl import Sasl
from zkcoord.sasl import native as native_sasl
from zkcoord.tls import Tls, native


def connect_operation(
    hosts: str,
    session_timeout: float | timedelta,
    connect_timeout: float | timedelta,
    identity: str | None,
    auth: tuple[str, str | bytes] | Sequence[tuple[str, str | bytes]] | None,
    sasl: Sasl | None,
    tls: Tls | None,
    acl: str | None,
    max_ephemeral_bytes: int,
    wait: bool,
    *,
    create_chroot: bool = True,
    grace_period: float | timedelta | None = None,
) -> _zkcoord.Op[_zkcoord.Client]:
    """Returns the operation that connects."""
    log.start()
    return _zkcoord.connect(
        _arguments.hosts(hosts),
        create_chroot,
        _arguments.seconds("session_timeout", session_timeout),
        _arguments.seconds("connect_timeout", connect_timeout),
        _arguments.optional(_arguments.seconds, "grace_period", grace_period),
        _arguments.optional(_arguments.text, "identity", identity),
        _identities(auth),
        native_sasl(sasl),
        _arguments.optional(_arguments.text, "acl", acl),
        native(tls),
        _arguments.count("max_ephemeral_bytes", max_ephemeral_bytes),
        _arguments.boolean("wait", wait),
    )


def _identities(auth: object) -> list[tuple[str, bytes]]:
    if auth is None:
        return []
    if isinstance(auth, list | tuple) and all(isinstance(one, tuple) for one in auth):
        return [_credentials(one) for one in auth]
    return [_credentials(auth)]


def _credentials(auth: object) -> tuple[str, bytes]:
    match auth:
        case (str() as scheme, str() as secret):
            credentials = _encoded("credentials", secret)
        case (str() as scheme, bytes(credentials)):
            pass
        case _:
            # The message omits the value, which may contain a password.
            message = 'auth: must be a scheme and credentials, like ("digest", "user:password")'
            raise InvalidArgument(message, name="auth", kind="type")
    # The scheme is the password if the caller has swapped the two.
    return _encoded("scheme", scheme).decode(), credentials


def _encoded(part: str, secret: str) -> bytes:
    try:
        return secret.encode()
    except UnicodeEncodeError:
        # Neither the message nor its cause contains the value.
        problem = "must not contain surrogates; give bytes for credentials that are not UTF-8"
    raise InvalidArgument(f"auth ({part}): {problem}", name="auth", kind="value")
