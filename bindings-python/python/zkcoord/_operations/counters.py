"""The shared code of the counters of all kinds, and the methods by which a client makes them."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Generic, TypeVar

from zkcoord import _arguments, _zkcoord
from zkcoord._arguments.omitted import is_omitted, marks_defaults
from zkcoord._operations.base import Recipe, RecipeWithStats
from zkcoord.literals import CounterFormat
from zkcoord.versioned import Versioned

_Counter = TypeVar("_Counter")
_StripedCounter = TypeVar("_StripedCounter")
_WindowCounter = TypeVar("_WindowCounter")


class CounterFactory(Generic[_Counter, _StripedCounter, _WindowCounter]):
    """The part of a client that makes counters."""

    _native: _zkcoord.Client
    _counter_class: Callable[[_zkcoord.Counter, object, str], _Counter]
    _striped_counter_class: Callable[[_zkcoord.StripedCounter, object, str], _StripedCounter]
    _window_counter_class: Callable[[_zkcoord.WindowCounter, object, str], _WindowCounter]

    @marks_defaults("format")
    def counter(
        self,
        path: str,
        *,
        format: CounterFormat = "i64",
        default: int = 0,
        min: int | None = None,
        max: int | None = None,
        exactly_once: bool = True,
        name: str | None = None,
    ) -> _Counter:
        """Returns a counter at ``path``. Makes no request.

        The first time a client adds to a counter in a directory, it needs an extra round trip. So keep counters in one
        directory: prefer ``/hits/USER`` to ``/users/USER/hits``.

        Args:
            path: The node of the counter, below the chroot, like ``"/counters/hits"``; created by the first change.
            format: The format of the bytes in the node. ``"i64"``: 8 bytes, big-endian, as Curator's
                ``DistributedAtomicLong``; ``"i32"``: 4 bytes, as Curator's ``SharedCount`` and
                ``DistributedAtomicInteger`` and kazoo's ``Counter(support_curator=True)``; ``"text"``: decimal digits,
                as kazoo's ``Counter``. All clients of the path must use the same format. Unless you pass it, eight
                bytes of text such as ``12345678`` raise :class:`~zkcoord.BadData`.
            default: The value of a node that is missing or empty, from which its first change starts.
            min: The smallest value that a change through this object may result in. ``None``: that of the format.
            max: The largest such value. ``None``: that of the format. A value outside the range may move towards it.
            exactly_once: ``True`` resolves lost replies, for which the client needs a persistent child of the counter's
                node. The client deletes that child once it stops changing the counter.
                ``False`` is for nodes whose ACL forbids children: a change whose reply is lost then raises
                :class:`~zkcoord.Indeterminate`. With ``False``, do not delete the counter while it is in use: if it is
                created again, a write that is still in flight could overwrite the new value.
            name: Its label in metrics.

        Raises:
            InvalidArgument: An argument is invalid, or no value satisfies all of them.

        Example::

            hits = client.counter("/counters/hits").increment()
        """
        native = self._native.counter(
            path=_arguments.text("path", path),
            format=None if is_omitted(format) else _arguments.text("format", format),
            default=_arguments.integer("default", default),
            min=_arguments.optional(_arguments.integer, "min", min),
            max=_arguments.optional(_arguments.integer, "max", max),
            exactly_once=_arguments.boolean("exactly_once", exactly_once),
            name=_arguments.optional(_arguments.text, "name", name),
        )
        return self._counter_class(native, self, path)

    def striped_counter(
        self, path: str, *, flush_interval: float | timedelta = 0.1, name: str | None = None
    ) -> _StripedCounter:
        """Returns a sum at ``path`` to which many clients add often. Makes no request.

        Args:
            path: The node of the counter, below the chroot; created by the first write, with a child for each client.
            flush_interval: How many seconds an addition may wait before it is written. With 0 it is written at once,
                and additions made during that write share the next one.
            name: Its label in metrics.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            requests = client.striped_counter("/counters/requests")
            requests.add()
        """
        native = self._native.striped_counter(
            path=_arguments.text("path", path),
            flush_interval=_arguments.seconds("flush_interval", flush_interval),
            name=_arguments.optional(_arguments.text, "name", name),
        )
        return self._striped_counter_class(native, self, path)

    def window_counter(
        self,
        path: str,
        *,
        window: float | timedelta = 60.0,
        buckets: int = 60,
        max: int | None = None,
        name: str | None = None,
    ) -> _WindowCounter:
        """Returns a counter at ``path`` of the events within the last ``window`` seconds. Makes no request.

        All clients of the path must give the same window and buckets, which are stored in the node.

        Args:
            path: The node of the counter, below the chroot; created by the first addition.
            window: How many seconds an event counts, from 0.001 to 100 years.
            buckets: The number of buckets of ``window / buckets`` seconds, in which events are forgotten. At most
                10,000, and at most one per millisecond. Each addition writes all of them.
            max: The greatest count. An addition that would exceed it raises :class:`~zkcoord.CounterOverflow`, and
                records nothing. It is not stored, so it can change at any time.
            name: Its label in metrics.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            failures = client.window_counter("/failures/login", window=60)
            if failures.add() > 100:
                sound_the_alarm()
        """
        native = self._native.window_counter(
            path=_arguments.text("path", path),
            window=_arguments.seconds("window_counter.window", window),
            buckets=_arguments.count("buckets", buckets),
            max=None if max is None else _arguments.count("max", max, bits=63),
            name=_arguments.optional(_arguments.text, "name", name),
        )
        return self._window_counter_class(native, self, path)


class CounterOperations(RecipeWithStats[_zkcoord.Counter]):
    """The operations of a counter."""

    def _add(self, n: int, saturate: bool, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        add = self._native.add_saturating if _arguments.boolean("saturate", saturate) else self._native.add
        return add(_arguments.integer("n", n), _arguments.timeout(timeout))

    def _get(self, stale: bool, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        return self._native.get(_arguments.boolean("stale", stale), _arguments.timeout(timeout))

    def _set(self, value: int, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.set(_arguments.integer("value", value), _arguments.timeout(timeout))

    def _get_and_set(self, value: int, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        return self._native.get_and_set(_arguments.integer("value", value), _arguments.timeout(timeout))

    def _compare_and_set(
        self, expected: int, new: int, timeout: float | timedelta | None
    ) -> _zkcoord.Op[bool]:
        before, after = _arguments.integer("expected", expected), _arguments.integer("new", new)
        return self._native.compare_and_set(before, after, _arguments.timeout(timeout))

    def _versioned(self, timeout: float | timedelta | None) -> _zkcoord.Op[Versioned]:
        return self._native.versioned(_arguments.timeout(timeout)).then(lambda found: Versioned(*found))

    def _delete(self, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.delete(_arguments.timeout(timeout))

    def _repair(self, value: int, timeout: float | timedelta | None) -> _zkcoord.Op[bool]:
        return self._native.repair(_arguments.integer("value", value), _arguments.timeout(timeout))

    def _block(self, size: int) -> _zkcoord.UniqueNumbers:
        return self._native.block(_arguments.integer("size", size))

    def _reserve(self, n: int, timeout: float | timedelta | None) -> _zkcoord.Op[range]:
        reserved = self._native.reserve(_arguments.integer("n", n), _arguments.timeout(timeout))
        return reserved.then(lambda ends: range(ends[0], ends[1] + 1))


class UniqueNumbersOperations(Recipe[_zkcoord.UniqueNumbers]):
    """The operation that waits for the next number."""

    def _next(self, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        return self._native.next(_arguments.timeout(timeout))


class StripedCounterOperations(Recipe[_zkcoord.StripedCounter]):
    """The method of a striped counter that does not wait, and the operations of those that do."""

    def add(self, n: int = 1) -> None:
        """Adds ``n``, which may be negative, in memory. It is written within the flush interval. Does not wait.

        A write that fails (no connection, no permission) is retried until it succeeds; :meth:`flush` raises its error.

        Raises:
            InvalidArgument: ``n`` is not a signed 64-bit integer.
            CounterOverflow: All that this client has added since it connected or was idle would exceed
                64 bits; nothing is added.
            ClosedError: The client is closed.
            ForkedError: This process is a child of the one that connected.
        """
        self._native.add(_arguments.integer("n", n))

    def _flush(self, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.flush(_arguments.timeout(timeout))

    def _sum(self, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        return self._native.sum(_arguments.timeout(timeout))

    def _sum_then_reset(self, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        return self._native.sum_then_reset(_arguments.timeout(timeout))


class WindowCounterOperations(Recipe[_zkcoord.WindowCounter]):
    """The operations of a window counter."""

    def _add(self, n: int, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        return self._native.add(_arguments.count("n", n, bits=63), _arguments.timeout(timeout))

    def _count(self, timeout: float | timedelta | None) -> _zkcoord.Op[int]:
        return self._native.count(_arguments.timeout(timeout))

    def _reset(self, timeout: float | timedelta | None) -> _zkcoord.Op[None]:
        return self._native.reset(_arguments.timeout(timeout))
