"""Pieces of work that are spread over the live workers."""

from __future__ import annotations

import _thread
import contextvars
import threading
from collections.abc import Callable
from datetime import timedelta

from zkcoord import _zkcoord
from zkcoord._arguments import functions
from zkcoord._operations.run_loop import Run
from zkcoord._operations.shards import ShardsOperations
from zkcoord.contender import Contender
from zkcoord.guard import Guard


class Shards(ShardsOperations):
    """Pieces of work that are spread evenly over the live workers of a path. Made by ``client.shards(path, count)``.

    Each shard is a lock, so it never has two owners. When a worker joins or leaves, as few shards move as possible.

    All workers must give the same ``count``. To change it, stop them all. The new workers wait until the old functions
    have ended, and ``zkcoord members PATH/draining`` lists the workers that still run one.

    If a call hangs beyond its ``guard.max_hold(limit)`` and the grace period, other workers serve its shard until it
    ends. A client never runs the same shard twice at once. A process that keeps crashing stalls only about one worker's
    share.

    Above about 20,000 shards, raise the client's ``max_ephemeral_bytes``, because a lone worker gets them all.

    Example::

        def work(shard: int, guard: zkcoord.Guard) -> None:
            while not guard.lost.wait(timeout=1):
                process_orders(partition=shard, fence=guard.token)

        client.shards("/orders/partitions", count=64).run(work)
    """

    def run(
        self,
        fn: Callable[[int, Guard], object],
        *,
        on_error: Callable[[int, Exception], object] | None = None,
    ) -> None:
        """Joins as a worker, and calls ``fn(shard, guard)`` for each shard that it gets, each on a thread of its own.

        - If the shard moves or is lost, ``guard.lost`` is set. ``fn`` must end, and an exception then goes to stderr.
          The next owner waits for that. During a move, guarded writes still succeed.
        - If ``fn`` returns earlier, it is called again with a new guard, at most once a second.
        - If ``fn`` raises earlier, this worker leaves, so that others take its shards, and this method raises it.
        - :meth:`leave` ends it. Whatever ends it, it waits until all calls of ``fn`` have returned.

        Args:
            fn: The work on one shard, whose number is from 0 to ``count - 1``. It should pass ``guard.token`` along
                with its writes.
            on_error: Gets the shard and each exception of ``fn``, which then does not end the worker: that shard is
                retried after 1 to 30 seconds, and the others go on. If the handler raises, so does this method.

        Raises:
            InvalidArgument: Live workers of the path have another ``count``; or ``fn`` is invalid, as for
                :meth:`Election.run() <zkcoord.Election.run>`.
            BadData: The path holds other data.
            ZkcoordError: Otherwise as :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.
        """
        functions.function(fn)
        handler = None if on_error is None else functions.callback("on_error", on_error)
        run = Run[None](self._run_loop(handler), self._client)
        threads = set[threading.Thread]()

        def work(offer: tuple[_zkcoord.Work, _zkcoord.Guard]) -> None:
            threads.add(threading.current_thread())
            with run.catching():
                if call := run.start(offer, Guard, fn):
                    with call:
                        functions.finished(fn, fn(call.shard, call.guard))
                    if handler and call.error is not None:
                        handler(call.shard, call.error)
            threads.discard(threading.current_thread())

        def launch(offer: tuple[_zkcoord.Work, _zkcoord.Guard], context: contextvars.Context) -> None:
            name = f"zkcoord shard {offer[0].shard}"
            with run.catching():
                # A daemon, so that a second Ctrl-C ends the process even if a function hangs.
                thread = threading.Thread(target=context.run, args=(work, offer), name=name, daemon=True)
                # Tracing libraries patch start() to read the context.
                context.copy().run(thread.start)

        try:
            with run:
                while offer := run.native.try_next() or run.native.next().wait():
                    # Thread.start() waits for its thread, and then has to win the GIL back from all busy functions.
                    _thread.start_new_thread(launch, (offer, contextvars.copy_context()))
        finally:
            for thread in threads.copy():
                thread.join()
        run.result()

    def owners(self, timeout: float | timedelta | None = None) -> dict[int, Contender]:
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
