"""Reads the credentials of ``--auth`` and ``--sasl``."""

from __future__ import annotations

import argparse
import os

import zkcoord
from zkcoord.cli import secret
from zkcoord.cli.console import Console
from zkcoord.sasl import Sasl

# The messages about credentials omit the value, which may contain a password.
_AUTH_FORM = "must be SCHEME:SECRET, like digest:user:password, or @FILE"


def auth(options: argparse.Namespace) -> tuple[str, bytes] | None:
    """Returns the scheme and the credentials from ``--auth`` or the environment."""
    given = _unquoted(options.auth or os.environ.get("ZKCOORD_AUTH", ""))
    if not given:
        return None
    line = os.fsdecode(secret.read("--auth", given))
    if given.startswith("@") and line.endswith((" ", "\t")):
        text = "--auth: the file's trailing space is part of the password; remove it, or quote the line"
        Console(json=options.json).event("warning", text, message=text)
    scheme, colon, credentials = _unquoted(line).partition(":")
    if not scheme or not colon:
        raise zkcoord.InvalidArgument(f"--auth: {_AUTH_FORM}")
    return scheme, os.fsencode(credentials)


_SASL_FORM = "must be digest:USER:PASSWORD, kerberos, kerberos:SERVICE[/HOST] or @FILE"


def checked_sasl(text: str) -> str:
    """Checks ``--sasl``, which must not contain a password."""
    return text if _unquoted(text).startswith("kerberos") else secret.file_argument("ZKCOORD_SASL")(text)


def sasl(options: argparse.Namespace) -> Sasl | None:
    """Returns the login from ``--sasl`` or the environment."""
    given = _unquoted(options.sasl or os.environ.get("ZKCOORD_SASL", ""))
    if not given:
        return None
    match _unquoted(secret.read("--sasl", given).decode(errors="surrogateescape")).split(":", 2):
        case ["digest", user, password]:
            return Sasl.digest(user, password)
        case ["kerberos"]:
            return Sasl.kerberos()
        case ["kerberos", principal]:
            service, slash, host = principal.partition("/")
            return Sasl.kerberos(service, host if slash else None)
        case _:
            raise zkcoord.InvalidArgument(f"--sasl: {_SASL_FORM}")


def _unquoted(text: str) -> str:
    """Removes a line end, and the quotes that ``docker --env-file`` keeps. A last blank may belong to a password."""
    text = text.lstrip().rstrip("\r\n")
    is_quoted = len(text) > 1 and text[0] == text[-1] and text[0] in "\"'"
    return text[1:-1] if is_quoted else text
