"""The shared code of the elections, and the method by which a client makes them."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Generic, Protocol, TypeVar

from zkcoord import _arguments, _zkcoord
from zkcoord._operations.base import Recipe
from zkcoord._runtime.listeners import Listener, Subscriptions
from zkcoord._runtime.owner import enclosing_functions
from zkcoord.contender import Contender
from zkcoord.literals import Scheme

_Election = TypeVar("_Election")


class _Client(Protocol):
    @property
    def _subscriptions(self) -> Subscriptions: ...


class ElectionFactory(Generic[_Election]):
    """The part of a client that makes elections."""

    _native: _zkcoord.Client
    _subscriptions: Subscriptions
    _election_class: Callable[[_zkcoord.Election, _Client, str], _Election]

    def election(
        self, path: str, *, scheme: Scheme | None = None, identity: str | None = None, name: str | None = None
    ) -> _Election:
        """Returns an election of one leader among all clients of ``path``. Makes no request.

        Args:
            path: The directory of the election, below the chroot; created if it is missing.
            scheme: The node names to use. ``"curator"``: elects one leader together with Curator's ``LeaderSelector``;
                ``"kazoo"``: together with kazoo's ``Election``. All candidates must use the same scheme.
                ``None``: as for :meth:`mutex`.
            identity: The text by which ``leader()`` names this candidate, such as its address. ``None``: that of
                the client.
            name: Its label in metrics.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            client.election("/services/billing/leader").run(lead)
        """
        native = self._native.election(
            _arguments.text("path", path),
            _arguments.scheme(scheme),
            _arguments.labels(identity, name),
        )
        return self._election_class(native, self, path)


class ElectionOperations(Recipe[_zkcoord.Election]):
    """The methods of an election that do not wait, and the operations of those that do."""

    def __init__(self, native: _zkcoord.Election, client: _Client, name: str) -> None:
        super().__init__(native, client, name)
        # They keep the functions: an election may be gone after `client.election(path).on_change(fn)`.
        self._subscriptions = client._subscriptions

    @property
    def is_leader(self) -> bool:
        """``True`` if this object certainly leads at this moment, in a call of :meth:`run`. Makes no request."""
        return self._native.is_leader()

    def resign(self) -> bool:
        """Ends every :meth:`run` of this object. Makes no request, and may be called by any thread.

        If one of them leads, its guard is lost at once, and the next candidate leads when its function has
        returned.

        Returns:
            ``True`` if this object led.
        """
        return self._native.resign()

    def leave(self) -> None:
        """Like :meth:`resign`, but if no :meth:`run` of this object has started yet, the first one ends at once.

        Use it to shut down, since a signal may arrive before :meth:`run` starts. It does not affect other locks.
        """
        self._native.leave()

    def _run_loop(self, on_error: object, owner: int | None) -> _zkcoord.RunLoop:
        """``owner`` is the number of the task or greenlet that campaigns, or ``None`` for the calling thread."""
        return self._native.run_loop(on_error is not None, owner, enclosing_functions())

    def _leader(self, timeout: float | timedelta | None) -> _zkcoord.Op[Contender | None]:
        return self._native.leader(_arguments.timeout(timeout)).then(_contender)

    def _next_leader(self) -> Callable[[float | None], _zkcoord.Op[Contender | None]]:
        """Returns a function that begins to wait for the next leader."""
        watch = self._native.watch()
        return lambda timeout: watch.next(timeout).then(_contender)

    def _subscribe(
        self,
        fn: Callable[[Contender | None], object],
        caller: Callable[[Listener], Callable[[Contender | None], None]],
    ) -> Callable[[], None]:
        """Registers ``fn``. ``caller`` returns the function that calls the given one."""

        def subscribe(listener: Listener) -> _zkcoord.Subscription:
            call = caller(listener)
            return self._native.on_change(lambda leader: call(_contender(leader)))

        return self._subscriptions.add(fn, subscribe)


def _contender(found: _zkcoord._Fields | None) -> Contender | None:
    return None if found is None else Contender(**found)
