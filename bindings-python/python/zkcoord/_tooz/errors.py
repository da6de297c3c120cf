"""Translates the errors of zkcoord to those of tooz."""
# pyright: reportMissingImports=false

from collections.abc import Iterator
from contextlib import contextmanager

import tooz
from tooz import coordination

import zkcoord


@contextmanager
def translated() -> Iterator[None]:
    """Raises a ``ToozError`` in place of an error of zkcoord, which is its ``cause``."""
    try:
        yield
    except zkcoord.AcquireTimeout as error:
        raise coordination.OperationTimedOut(str(error), error) from error
    except (zkcoord.ConnectionLost, zkcoord.SessionExpired) as error:
        raise coordination.ToozConnectionError(str(error), error) from error
    except zkcoord.ZkcoordError as error:
        raise tooz.ToozError(str(error), error) from error
