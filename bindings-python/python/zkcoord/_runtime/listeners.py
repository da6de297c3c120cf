"""Functions that are called when something happens to the object with which they are registered."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from weakref import ref

from zkcoord import _zkcoord
from zkcoord._arguments import functions


class Listeners(dict["Listener", "_Function"]):
    """The functions that are registered with one object, which keeps them alive.

    The native module and the event loop only get a :class:`Listener`, which refers to the function weakly. Otherwise a
    function that refers to its own object, as in ``guard.on_lost(lambda: stop(guard))``, would keep an object that
    nobody uses any more for ever.
    """

    def add(self, fn: Callable[..., object]) -> Listener:
        """Registers a function, and returns what to call in its place."""
        function = _Function(fn)
        listener = Listener(function)
        self[listener] = function
        return listener

    def keep(self) -> None:
        """Lets the functions outlive their object, whose finalizer calls this because they must still be called."""
        for listener, function in self.items():
            listener.kept = function


class _Function:
    """A function of the user. A weak reference to it is always possible."""

    def __init__(self, fn: Callable[..., object]) -> None:
        self.call = fn


class Listener:
    """Calls a function for as long as the object exists with which it is registered."""

    def __init__(self, function: _Function) -> None:
        self.kept: _Function | None = None
        self._function = ref(function)

    def __call__(self, *arguments: Any) -> None:  # noqa: ANN401 - those of any function
        function = self.kept or self._function()
        if function is not None:
            function.call(*arguments)


class Subscriptions:
    """The functions that an object calls again and again, until they are unsubscribed or the object is gone."""

    def __init__(self) -> None:
        self._listeners = Listeners()
        self._native: set[_zkcoord.Subscription] = set()

    def add(
        self, fn: Callable[..., object], subscribe: Callable[[Listener], _zkcoord.Subscription]
    ) -> Callable[[], None]:
        """Subscribes ``fn``, and returns the function that unsubscribes it."""
        listener = self._listeners.add(functions.callback("fn", fn))
        subscription = subscribe(listener)
        self._native.add(subscription)

        def unsubscribe() -> None:
            self._native.discard(subscription)
            self._listeners.pop(listener, None)
            subscription.cancel()

        return unsubscribe
