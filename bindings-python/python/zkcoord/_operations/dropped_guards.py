"""Keeps the locks of the bare guards that the program has dropped, because its code may still rely on them."""

from __future__ import annotations

from zkcoord import _zkcoord
from zkcoord._operations.client import ClientOperations


class _DroppedGuards:
    """The native guards, and their clients, which garbage collection would otherwise close."""

    def __init__(self) -> None:
        self._clients: dict[_zkcoord.Guard, ClientOperations] = {}
        self._prune_at = 0

    def keep(self, guard: _zkcoord.Guard, client: ClientOperations) -> bool:
        """Keeps the guard until its lock has ended. Returns ``False`` if it has ended already."""
        if _has_ended(guard, client):
            return False
        self._clients[guard] = client
        # A program may drop a guard for each request, and leave its lock to `max_hold`.
        if len(self._clients) >= self._prune_at:
            # Finalizers call this on any thread, and even in the middle of this loop.
            for other, its_client in self._clients.copy().items():
                if _has_ended(other, its_client):
                    self.forget(other)
            self._prune_at = 2 * len(self._clients)
        return True

    def forget(self, guard: _zkcoord.Guard) -> None:
        """Stops keeping the guard, if it is kept."""
        self._clients.pop(guard, None)


def _has_ended(guard: _zkcoord.Guard, client: ClientOperations) -> bool:
    # The order matters in a child of fork(), where the client would raise.
    return not guard.may_keep_node() or client.state == "closed"


dropped_guards = _DroppedGuards()
