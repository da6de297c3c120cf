"""The settings in a driver's URL, with the names that tooz's own driver for ZooKeeper has for them."""
# pyright: reportMissingImports=false

from __future__ import annotations

import posixpath
from typing import Any
from urllib.parse import SplitResult

import tooz
from oslo_utils import strutils
from tooz import utils

import zkcoord
from zkcoord._interpreter.secrets import takes_secrets


def text(name: str | bytes) -> str:
    """Returns a name as a text. tooz asks for bytes, and many of its users pass strings."""
    try:
        return name.decode() if isinstance(name, bytes) else name
    except UnicodeDecodeError as error:
        raise tooz.ToozError(f"name {name!r}: must be UTF-8", error) from error


class Settings:
    """The servers, the credentials and the place of the nodes."""

    @takes_secrets
    def __init__(self, url: SplitResult, options: dict[str, Any]) -> None:
        self._url = url
        self._options = utils.collapse(options, exclude={"hosts"})
        self._namespace = text(self._options.get("namespace", "tooz"))
        timeout = self._options.get("timeout", 10)
        try:
            self.timeout = float(timeout)
        except ValueError as error:
            raise tooz.ToozError(f"timeout {timeout!r}: must be a number of seconds", error) from error

    def path(self, *names: str | bytes) -> str:
        """Returns a path below the namespace. As with kazoo, a name may contain slashes, or be an absolute path."""
        joined = posixpath.join(self._namespace, *map(text, names))
        return "/" + "/".join(filter(None, joined.split("/")))

    @takes_secrets
    def connect(self, identity: str) -> zkcoord.Client:
        """Opens a session."""
        credentials, _, first = self._url.netloc.rpartition("@")
        hosts = ",".join(filter(None, [first, *self._options.get("hosts", [])])) or "localhost:2181"
        return zkcoord.connect(
            hosts + self._url.path.rstrip("/"),
            session_timeout=self.timeout,
            connect_timeout=self.timeout,
            identity=identity,
            auth=("digest", credentials) if credentials else None,
            acl="creator" if credentials else "open",
            tls=self._tls() if self._flag("use_ssl", False) else None,
        )

    def _tls(self) -> zkcoord.Tls:
        certificate = self._options.get("certfile")
        return zkcoord.Tls(
            ca=self._options.get("ca"),
            cert=certificate,
            key=self._options.get("keyfile", certificate),
            key_password=self._options.get("keyfile_password"),
            verify_hostname=self._flag("verify_certs", True),
        )

    def _flag(self, name: str, default: bool) -> bool:
        try:
            # A misspelt value must not turn the encryption off.
            return strutils.bool_from_string(self._options.get(name, default), strict=True)
        except ValueError as error:
            raise tooz.ToozError(f"{name} {self._options[name]!r}: must be true or false", error) from error
