"""Argument checks. Each raises an ``InvalidArgument`` that names the argument and its value, or returns the value.

Numbers are only checked to fit the core's types. A ``key`` names an argument as ``core/src/ranges.rs`` does.
"""

from __future__ import annotations

import math
import numbers
import operator
import os
import re
from collections.abc import Callable, Iterable
from datetime import timedelta
from typing import Literal, TypeAlias, TypeVar

from zkcoord import _zkcoord
from zkcoord.errors import InvalidArgument, shown

Kind: TypeAlias = Literal["type", "range", "value"]

_T = TypeVar("_T")
_Function = TypeVar("_Function")

_I64 = range(-(2**63), 2**63)
_SURROGATE = re.compile(r"[\ud800-\udfff]")
_VERSIONS = range(-1, 2**31)


def invalid(name: str, value: object, problem: str, kind: Kind = "type") -> InvalidArgument:
    """Returns the error for one argument."""
    return InvalidArgument(f"{name} {shown(value)}: {problem}", name=name, value=value, kind=kind)


def _not_a_number(key: str, value: object, expected: str) -> InvalidArgument:
    return invalid(key.rpartition(".")[2], value, f"must be {expected}")


def _out_of_range(key: str, value: object, range_of_type: str) -> InvalidArgument:
    return invalid(key.rpartition(".")[2], value, _zkcoord.requirement(key) or range_of_type, "range")


def optional(check: Callable[[str, object], _T], name: str, value: object) -> _T | None:
    """Returns ``None`` for ``None``, and otherwise ``check(name, value)``."""
    return None if value is None else check(name, value)


def seconds(key: str, value: object, expected: str = "a number of seconds") -> float:
    """Returns a number of seconds. A number too large for a float becomes infinity."""
    if type(value) is float and value >= 0:
        return value  # the check for numbers.Real below is slow
    if type(value) is int and 0 <= value < 2**63:
        return float(value)
    given: object = value.total_seconds() if isinstance(value, timedelta) else value
    if isinstance(given, bool) or not isinstance(given, numbers.Real):
        raise _not_a_number(key, value, f"{expected}, or a timedelta")
    try:
        result = float(given)
    except OverflowError:
        result = -math.inf if given < 0 else math.inf
    if not result >= 0:  # also refuses NaN
        raise _out_of_range(key, value, "must be at least 0 seconds")
    return result


def number(key: str, value: object) -> float:
    """Returns a number, which may have a fraction. The core checks its range."""
    if not isinstance(value, (int, float, numbers.Real)):
        raise _not_a_number(key, value, "a number")
    try:
        return float(value)
    except OverflowError:
        raise _out_of_range(key, value, "is too large") from None


def timeout(value: object) -> float | None:
    """Returns the argument ``timeout``: seconds, or ``None`` for no limit."""
    if value is None:
        return None
    # Nearly every call has a timeout, so the usual ones take no further function call.
    if (type(value) is int and 0 <= value < 2**63) or (type(value) is float and value >= 0.0):
        return value
    if isinstance(value, bool):
        # The first argument of threading.Lock.acquire() is ``blocking``.
        advice = "try_acquire() acquires a lock only if it is free"
        raise invalid("timeout", value, f"must be None or a number of seconds; {advice}")
    return seconds("timeout", value, "None or a number of seconds")


def integer(name: str, value: object) -> int:
    """Returns a signed 64-bit integer."""
    if type(value) is int and -(2**63) <= value < 2**63:
        return value
    return integer_in(_I64, name, value, "must fit in a signed 64-bit integer")


def count(key: str, value: object, bits: int = 32) -> int:
    """Returns an unsigned integer of ``bits`` bits. Narrower limits are checked by the core."""
    if type(value) is int and value >> bits == 0:
        return value
    return integer_in(range(2**bits), key, value, f"must be from 0 to {2**bits - 1}")


def version(value: object) -> int:
    """Returns the argument ``version``: the version of a node, or -1 for any version."""
    problem = f"must be -1 for any version, or from 0 to {_VERSIONS[-1]}"
    return integer_in(_VERSIONS, "version", value, problem)


def integer_in(allowed: range, key: str, value: object, problem: str) -> int:
    """Returns an integer of a range."""
    try:
        # A range compares an object of a subclass, like http.HTTPStatus.OK, with each of its numbers in turn.
        number = operator.index(value)  # type: ignore[arg-type]
    except TypeError:
        raise _not_a_number(key, value, "an int") from None
    if number not in allowed:
        raise _out_of_range(key, value, problem)
    return number


def boolean(name: str, value: object) -> bool:
    """Returns ``True`` or ``False``."""
    if not isinstance(value, bool):
        raise invalid(name, value, "must be a bool")
    return value


def text(name: str, value: object) -> str:
    """Returns a string that can be encoded as UTF-8."""
    if type(value) is str and value.isascii():
        return value
    if not isinstance(value, str):
        raise invalid(name, value, "must be a str")
    try:
        value.encode()
    except UnicodeEncodeError:
        raise invalid(name, value, "must not contain surrogates", "value") from None
    return value


def hosts(value: object) -> str:
    """Returns the argument ``hosts``. The messages omit its value, which may contain a password."""
    if not isinstance(value, str):
        message = f"hosts of type {type(value).__name__}: must be a str"
        raise InvalidArgument(message, name="hosts", kind="type")
    if _SURROGATE.search(value):
        raise InvalidArgument("hosts: must not contain surrogates", name="hosts", kind="value")
    return value


def secret(name: str, value: object) -> bytes:
    """Returns a password as bytes. Neither the messages nor their causes contain it."""
    if isinstance(value, bytes):
        return value
    if not isinstance(value, str):
        message = f"{name} of type {type(value).__name__}: must be a str or bytes"
        raise InvalidArgument(message, name=name, kind="type")
    if _SURROGATE.search(value):
        message = f"{name}: must not contain surrogates; give bytes for a secret that is not UTF-8"
        raise InvalidArgument(message, name=name, kind="value")
    return value.encode()


def texts(name: str, value: object) -> list[str]:
    """Returns several strings. A single string is refused: its characters would be taken for the items."""
    if isinstance(value, str | bytes | bytearray) or not isinstance(value, Iterable):
        raise invalid(name, value, "must be an iterable of str, such as a list")
    return [text(name, item) for item in value]


def file(name: str, value: object) -> str:
    """Returns the path of a file."""
    try:
        path = os.fspath(value)  # type: ignore[call-overload]
    except TypeError:
        path = None
    if not isinstance(path, str):
        # The value is omitted, because it may be the contents of the file, such as a key.
        message = f"{name} of type {type(value).__name__}: must be the path of a file, a str or os.PathLike"
        raise InvalidArgument(message, name=name, kind="type")
    try:
        os.fsencode(path)
    except UnicodeEncodeError:
        raise invalid(name, value, "cannot be encoded as a path on this system", "value") from None
    return path


def data(value: object) -> bytes:
    """Returns the argument ``data``: the bytes of any object that supports the buffer protocol."""
    try:
        return bytes(memoryview(value))  # type: ignore[arg-type]
    except (TypeError, ValueError, BufferError):
        raise invalid("data", value, "must be bytes-like") from None


def key(value: object) -> bytes:
    """Returns the argument ``key``: bytes, or the UTF-8 encoding of a string."""
    if isinstance(value, bytes):
        return value
    if isinstance(value, str):
        return text("key", value).encode()
    raise invalid("key", value, "must be a str or bytes")


def function(name: str, value: _Function) -> _Function:
    """Returns an object that can be called."""
    if not callable(value):
        raise invalid(name, value, "must be callable")
    return value


def scheme(value: str | None) -> str | None:
    """Checks the name of a scheme, if one is given."""
    return None if value is None else text("scheme", value)


def labels(identity: str | None, name: str | None) -> _zkcoord._Labels:
    """Checks the identity and the name of a lock."""
    return {
        "identity": None if identity is None else text("identity", identity),
        "name": None if name is None else text("name", name),
    }
