"""The shared code of shards, and the method by which a client makes them."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import Generic, TypeVar

from zkcoord import _arguments, _zkcoord
from zkcoord._operations.base import Recipe
from zkcoord._runtime.owner import enclosing_functions
from zkcoord.contender import Contender

_Shards = TypeVar("_Shards")


class ShardsFactory(Generic[_Shards]):
    """The part of a client that makes shards."""

    _native: _zkcoord.Client
    _shards_class: Callable[[_zkcoord.Shards, object, str], _Shards]

    def shards(
        self, path: str, count: int, *, identity: str | None = None, name: str | None = None
    ) -> _Shards:
        """Returns ``count`` pieces of work that are spread over the live workers of ``path``. Makes no request.

        Args:
            path: The directory of the shards, below the chroot; created if it is missing.
            count: The number of shards, from 1 to 65536. All workers of the path must give the same number.
            identity: The text by which ``owners()`` names this worker, such as its address. ``None``: that of the
                client.
            name: Its label in metrics.

        Raises:
            InvalidArgument: An argument is invalid.

        Example::

            client.shards("/orders/partitions", count=64).run(work)
        """
        checked = _arguments.count("count", count)
        native = self._native.shards(
            _arguments.text("path", path), checked, _arguments.labels(identity, name)
        )
        return self._shards_class(native, self, f"{path} count={count}")


class ShardsOperations(Recipe[_zkcoord.Shards]):
    """The methods of shards that do not wait, and the operations of those that do."""

    def leave(self) -> None:
        """Ends every :meth:`run` of this object. Does not wait, and may be called by any thread or a signal handler.

        The guards of its shards are lost. Another worker gets each shard when its function has returned.
        """
        self._native.leave()

    def _run_loop(self, on_error: object) -> _zkcoord.RunLoop:
        return self._native.run_loop(on_error is not None, enclosing_functions())

    def _owners(self, timeout: float | timedelta | None) -> _zkcoord.Op[dict[int, Contender]]:
        owners = self._native.owners(_arguments.timeout(timeout))
        return owners.then(lambda found: {shard: Contender(**owner) for shard, owner in found.items()})
