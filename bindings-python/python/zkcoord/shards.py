"""Pieces of work that are spread over the live workers."""

from __future__ import annotations

import contextvars
import threading
from collections.abc import Callable
from contextlib import suppress

from zkcoord import _work, _zkcoord
from zkcoord._operations.block_exit import EXIT_TIMEOUT
from zkcoord._operations.shards import ShardsOperations, Worker
from zkcoord.contender import Contender
from zkcoord.errors import ZkcoordError
from zkcoord.guard import Guard


class Shards(ShardsOperations):
    """Pieces of work that are spread evenly over the live workers of a path. Made by ``client.shards(path, count)``.

    Each shard is a lock, so it never has two owners. When a worker joins or leaves, as few shards move as possible.

    Example::

        def work(shard: int, guard: zkcoord.Guard) -> None:
            while not guard.lost.wait(timeout=1):
                process_orders(partition=shard, fence=guard.token)

        client.shards("/orders/partitions", count=64).run(work)
    """

    def run(self, fn: Callable[[int, Guard], object]) -> None:
        """Joins as a worker, and calls ``fn(shard, guard)`` for each shard that it gets, each on a thread of its own.

        - If the shard moves or is lost, ``guard.lost`` is set. ``fn`` must return, or raise the
          :class:`~zkcoord.LockLost` of ``guard.check()``. The next owner waits for that, for 3/8 of the session timeout
          at most.
        - If ``fn`` returns earlier, it is called again with a new guard, at most once a second.
        - If ``fn`` raises anything else, this worker leaves, so that others take its shards, and this method raises it.
        - :meth:`leave` ends it. Whatever ends it, it waits until all calls of ``fn`` have returned.

        Args:
            fn: The work on one shard, whose number is from 0 to ``count - 1``. It should pass ``guard.token`` along
                with its writes.

        Raises:
            InvalidArgument: Live workers of the path have another ``count``; or ``fn`` is invalid, as for
                :meth:`Election.run() <zkcoord.Election.run>`.
            BadData: The path holds other data.
            ZkcoordError: Otherwise as :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.
        """
        _work.function(fn)
        worker, threads = Worker(self._native), set[threading.Thread]()

        def work(shard: int, native: _zkcoord.Guard) -> None:
            guard = Guard(native, self._client)
            with worker.leaving_on(BaseException, native):
                _work.finished(fn, fn(shard, guard))
            with suppress(ZkcoordError):
                guard.release(timeout=EXIT_TIMEOUT)
            threads.discard(threading.current_thread())

        try:
            while granted := worker.native.next().wait():
                run, name = contextvars.copy_context().run, f"zkcoord shard {granted[0]}"
                # A daemon, so that a second Ctrl-C ends the process even if a function hangs.
                thread = threading.Thread(target=run, args=(work, *granted), name=name, daemon=True)
                threads.add(thread)
                thread.start()
        finally:
            worker.native.leave()
            for thread in threads.copy():
                if thread.is_alive():
                    thread.join()
        worker.raise_failure()

    def owners(self, timeout: float | None = None) -> dict[int, Contender]:
        """Returns the owner of each shard that has one. It reads the queue of every shard, and is no snapshot.

        Args:
            timeout: The seconds that the servers may take. ``None``: no limit; 0: try once.

        Raises:
            ZkcoordError: As for :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.

        Example::

            for shard, owner in client.shards("/orders/partitions", count=64).owners().items():
                print("shard", shard, "is with", owner.identity)
        """
        return self._owners(timeout).wait()
