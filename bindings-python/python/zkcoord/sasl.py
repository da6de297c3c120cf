"""The options of a login by SASL."""

from __future__ import annotations

from typing import final

from zkcoord import _zkcoord
from zkcoord._interpreter.secrets import takes_secrets
from zkcoord.errors import InvalidArgument


@final
class Sasl:
    """A login that a client makes on each of its connections: the argument ``sasl`` of :func:`connect`.

    Made by :meth:`digest` or :meth:`kerberos`. A server has one mechanism, which its JAAS file sets. SASL encrypts
    nothing: use :class:`Tls` for that.

    Example::

        client = zkcoord.connect("zk1:2181/app", sasl=zkcoord.Sasl.digest("worker", "secret"), acl="creator")
    """

    __slots__ = ("_native",)
    _native: _zkcoord._SaslOptions

    def __init__(self) -> None:
        raise TypeError("use Sasl.digest(user, password) or Sasl.kerberos()")

    @staticmethod
    @takes_secrets
    def digest(user: str, password: str) -> Sasl:
        """Returns a login by DIGEST-MD5.

        Args:
            user: The name of the user, in ASCII and without quotes and backslashes.
            password: The user's password, which is not sent.

        Raises:
            InvalidArgument: An argument is not a string. Other problems are raised by :func:`connect`.
        """
        return _made(_text("sasl.user", user), password=_text("sasl.password", password))

    @staticmethod
    def kerberos(service: str = "zookeeper", host: str | None = None) -> Sasl:
        """Returns a login by Kerberos, with the tickets of ``kinit`` or the keytab in ``KRB5_CLIENT_KTNAME``.

        The library of MIT Kerberos must be installed.

        Args:
            service: The first part of the servers' principal, ``service/host``.
            host: Its second part. ``None``: each server's name in ``hosts``.

        Raises:
            InvalidArgument: An argument is not a string. Other problems are raised by :func:`connect`.
        """
        return _made(_text("sasl.service", service), host=None if host is None else _text("sasl.host", host))

    def __repr__(self) -> str:
        service, host = self._native["name"], self._native["host"]
        is_digest = self._native["password"] is not None
        # Without the user too, in case the arguments are swapped.
        return "Sasl.digest(...)" if is_digest else f"Sasl.kerberos({service=}, {host=})"


def _made(name: str, *, password: str | None = None, host: str | None = None) -> Sasl:
    sasl = object.__new__(Sasl)
    sasl._native = {"name": name, "password": password, "host": host}
    return sasl


def _text(name: str, value: object) -> str:
    """Returns a string that can be encoded. The messages omit the value, which may be a password."""
    if not isinstance(value, str):
        raise InvalidArgument(f"{name} of type {type(value).__name__}: must be a str", name=name, kind="type")
    if any("\ud800" <= character <= "\udfff" for character in value):
        raise InvalidArgument(f"{name}: must not contain surrogates", name=name, kind="value")
    return value


def native(sasl: object) -> _zkcoord._SaslOptions | None:
    """Returns the argument ``sasl`` in the form that the native module takes."""
    if sasl is None:
        return None
    if not isinstance(sasl, Sasl):
        message = (
            f"sasl of type {type(sasl).__name__}: must be Sasl.digest(user, password) or Sasl.kerberos()"
        )
        raise InvalidArgument(message, name="sasl", kind="type")
    return sasl._native
