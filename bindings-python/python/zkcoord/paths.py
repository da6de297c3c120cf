"""Paths for names that come from outside the program."""

import numbers
from uuid import UUID

from zkcoord import _arguments, _zkcoord


def key_path(base: str, *keys: str | int | UUID) -> str:
    """Appends one segment to ``base`` for each key, such as a user's name or an order's number.

    Every UTF-8 byte except letters, digits and ``-._~`` is percent-encoded, and so are the keys ``.`` and ``..``.
    Different strings never give the same path, no key leaves its parent, and all languages agree.

    Raises:
        InvalidArgument: ``base`` is invalid, a key is empty or of another type, or the result exceeds 4,096 bytes.

    Example::

        assert zkcoord.key_path("/orders", 8231, "a/b") == "/orders/8231/a%2Fb"
    """
    return _zkcoord.key_path(_arguments.text("base", base), [_text(key) for key in keys])


def _text(key: object) -> str:
    if isinstance(key, str):
        return _arguments.text("key", key)
    if isinstance(key, UUID):
        return str(key)
    if isinstance(key, numbers.Integral) and not isinstance(key, bool):
        return str(int(key))
    raise _arguments.invalid("key", key, "must be a str, an int or a UUID")
