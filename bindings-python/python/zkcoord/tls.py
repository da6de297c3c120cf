"""The options of encrypted connections."""

from __future__ import annotations

import os
from dataclasses import dataclass

from zkcoord import _arguments, _zkcoord
from zkcoord._interpreter.secrets import takes_secrets
from zkcoord.errors import InvalidArgument


@dataclass(frozen=True, kw_only=True, repr=False)
class Tls:
    """The encryption of connections and the certificates of both sides: the argument ``tls`` of :func:`connect`.

    The files hold PEM or DER. They are checked before anything is sent, and read again for every new connection, so
    that renewed certificates need no restart. The client uses TLS 1.2 or 1.3.

    Args:
        ca: The file with the certificates of the only authorities to trust. ``None``: those of the system, which the
            environment variable ``SSL_CERT_FILE`` can replace.
        cert: The file with the certificate to present to servers, which require one unless their ``ssl.clientAuth`` is
            ``none``. Needs ``key``.
        key: The file with the private key of ``cert``. It may be the same file.
        key_password: The password of ``key``, which is ignored if the key is not encrypted.
        verify_hostname: ``True`` requires that a server's certificate is valid for its host name. Otherwise anyone with
            a certificate of a trusted authority can impersonate the server.

    Raises:
        InvalidArgument: An argument has the wrong type. Problems with a file are raised by :func:`connect`.

    Example::

        tls = zkcoord.Tls(ca="/etc/zk/ca.pem", cert="/etc/zk/worker.pem", key="/etc/zk/worker.key")
        client = zkcoord.connect("zk1:2281,zk2:2281/app", tls=tls)
    """

    ca: str | os.PathLike[str] | None = None
    cert: str | os.PathLike[str] | None = None
    key: str | os.PathLike[str] | None = None
    key_password: str | bytes | None = None
    verify_hostname: bool = True

    def __post_init__(self) -> None:
        for name in ("ca", "cert", "key"):
            _arguments.optional(_file, f"tls.{name}", getattr(self, name))
        _arguments.optional(_arguments.secret, "tls.key_password", self.key_password)
        _arguments.boolean("tls.verify_hostname", self.verify_hostname)

    def __repr__(self) -> str:
        return f"Tls(ca={_shown(self.ca)}, cert={_shown(self.cert)}, verify_hostname={self.verify_hostname})"


Tls.__init__ = takes_secrets(Tls.__init__)  # type: ignore[method-assign]


def _file(name: str, value: object) -> str:
    """Checks the path of a file. Neither the error nor its cause contains the value, which may be a key."""
    try:
        return _arguments.file(name, value)
    except InvalidArgument as error:
        if error.value is None:
            raise
    message = f"{name} of type {type(value).__name__}: cannot be encoded as a path on this system"
    raise InvalidArgument(message, name=name, kind="value")


def _shown(file: str | os.PathLike[str] | None) -> str:
    """Returns a path for a log, unless it may be a key or a password that was given in its place."""
    return repr(file) if file is None or os.path.exists(file) else "..."


def native(tls: object) -> _zkcoord._TlsOptions | None:
    """Returns the argument ``tls`` in the form that the native module takes."""
    if tls is None:
        return None
    if not isinstance(tls, Tls):
        # The value is omitted, because it may contain a key or a password.
        message = f"tls of type {type(tls).__name__}: must be a zkcoord.Tls"
        raise InvalidArgument(message, name="tls", kind="type")
    ca, cert, key = (None if file is None else os.fspath(file) for file in (tls.ca, tls.cert, tls.key))
    password = _arguments.optional(_arguments.secret, "tls.key_password", tls.key_password)
    return {
        "ca": ca,
        "cert": cert,
        "key": key,
        "key_password": password,
        "verify_hostname": tls.verify_hostname,
    }
