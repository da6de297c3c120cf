"""The bytes of a value with the version of its node."""

from __future__ import annotations

from typing import NamedTuple


class Stored(NamedTuple):
    """The content of a value's node.

    Attributes:
        data: The bytes.
        version: The number of writes to the node since it was created. It begins at 0 again after a delete.
    """

    data: bytes
    version: int
