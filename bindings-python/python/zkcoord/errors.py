"""The errors of zkcoord, by class and by code. The same table serves all languages (docs/troubleshooting.md).

::

    try:
        guard = mutex.acquire(timeout=5)
    except zkcoord.AcquireTimeout:  # or TimeoutError
        ...
    except zkcoord.ZkcoordError as error:
        log.error("no lock: %s (%s)", error, error.code)
"""

import reprlib
from typing import Literal, Self


class ZkcoordError(Exception):
    """Base class of all errors of zkcoord.

    Attributes:
        code: The name of the error in the table of all languages, like ``"TIMEOUT"``.
    """

    code: str

    def __init_subclass__(cls, *, code: str | None = None) -> None:
        super().__init_subclass__()
        if code is not None:
            cls.code = code


class AcquireTimeout(ZkcoordError, TimeoutError, code="TIMEOUT"):
    """The operation timed out. Nothing is held, no node is left behind, and nothing was written.

    Attributes:
        unreachable: ``True`` if no server responded; ``False`` if somebody else held the lock.
        retry_after: The seconds after which a rate limiter's permits are free if nobody else takes them. ``None`` for
            other recipes, and during an outage.
    """

    unreachable: bool = False
    retry_after: float | None = None


class Cancelled(ZkcoordError, code="CANCELLED"):
    """The caller cancelled the operation."""


class ConnectionLost(ZkcoordError, ConnectionError, code="CONNECTION_LOST"):
    """No server can be reached. The operation was not applied."""


class Indeterminate(ZkcoordError, code="INDETERMINATE"):
    """A write was sent and its outcome is unknown: it may or may not have been applied."""


class SessionExpired(ZkcoordError, ConnectionError, code="SESSION_EXPIRED"):
    """The operation was bound to a session that has expired."""


class LockLost(ZkcoordError, code="LOCK_LOST"):
    """The guard no longer holds its lock, or the client cannot be sure that it does.

    From a release or the end of a block, it does not undo the work, which may be complete.
    """


class NotAuthorized(ZkcoordError, PermissionError, code="NOT_AUTHORIZED"):
    """The servers refused the authentication, or the ACL of a node refused the operation."""


class InvalidArgument(ZkcoordError, ValueError, code="INVALID_ARGUMENT"):
    """An argument has an invalid value or type. The message names the argument and its value.

    Attributes:
        name: The name of the argument, like ``"permits"``. ``None`` if the error is not about a single one.
        value: Its value; ``None`` if that may be a secret. In a pickled copy, an object is replaced by its ``repr()``.
        kind: ``"type"``: a value of another type is needed; ``"range"``: a number is too small or too large;
            ``"value"``: the value is not acceptable for another reason. ``None`` if ``name`` is.
    """

    def __init__(
        self,
        message: str = "",
        *,
        name: str | None = None,
        value: object = None,
        kind: Literal["type", "range", "value"] | None = None,
    ) -> None:
        super().__init__(message)
        self.name = name
        self.value = value
        self.kind = kind

    def __reduce__(self) -> tuple[type[Self], tuple[object, ...], dict[str, object]]:
        state = dict(vars(self))
        if not isinstance(self.value, int | float | str | bytes | None):
            state["value"] = shown(self.value)
        return type(self), self.args, state


def shown(value: object) -> str:
    """Returns a short representation of an argument, whatever its ``repr()`` does."""
    try:
        return reprlib.repr(value)
    except Exception:  # a repr defined by the caller, or an int with too many digits to print
        return f"<{type(value).__name__}>"


class BadData(ZkcoordError, ValueError, code="BAD_DATA"):
    """The node holds bytes that are not a valid counter in this format. They are left unchanged."""


class CounterOverflow(ZkcoordError, OverflowError, code="OVERFLOW"):
    """The result would be outside the range of the counter. Nothing is written."""


class SequenceExhausted(ZkcoordError, code="SEQUENCE_EXHAUSTED"):
    """The sequence numbers of the lock's directory are used up or ambiguous."""


class QuotaExceeded(ZkcoordError, code="QUOTA"):
    """A quota of the servers is exceeded, or the client has reached its lock limit."""


class WouldDeadlock(ZkcoordError, RuntimeError, code="WOULD_DEADLOCK"):
    """The call would wait for its own caller, for example a blocking call in a callback of zkcoord."""


class ClosedError(ZkcoordError, RuntimeError, code="CLOSED"):
    """The client is closed."""


class ForkedError(ZkcoordError, RuntimeError, code="FORKED"):
    """The object was made before ``fork()`` and is used in the child process. Connect again there."""


class Unsupported(ZkcoordError, code="UNSUPPORTED"):
    """The servers, or this build of zkcoord, do not support the operation."""


class JobNotDone(ZkcoordError, code="NOT_DONE"):
    """A job that does not recur is paused, given up or still unfinished, so ``run`` has not run it."""


class InternalError(ZkcoordError, code="INTERNAL"):
    """A bug in zkcoord. The message describes it; please report it."""
