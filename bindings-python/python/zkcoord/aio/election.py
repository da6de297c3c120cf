"""An election of one leader, and the iterator over its leaders, for asyncio."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from datetime import timedelta
from typing import TypeVar, overload

from zkcoord import _arguments
from zkcoord._arguments import functions
from zkcoord._operations.election import ElectionOperations
from zkcoord._operations.run_loop import Run
from zkcoord.aio._bridge import in_loop, result_of
from zkcoord.aio._owner import owner
from zkcoord.aio._watch import Watch
from zkcoord.aio._work import failing_if_cancelled_elsewhere, finished
from zkcoord.aio.guard import Guard
from zkcoord.contender import Contender

_T = TypeVar("_T")


class Election(ElectionOperations):
    """An election of one leader among all clients of a path: :class:`zkcoord.Election` for asyncio.

    Made by ``client.election(path)``. ``async for leader in election:`` is short for
    ``async for leader in election.watch():``.

    Example::

        async def lead(guard: aio.Guard) -> None:
            while guard.is_held:
                await schedule(fence=guard.token)
                await guard.wait_lost(timeout=60)

        await client.election("/services/billing/leader").run(lead)
    """

    @overload
    async def run(
        self, fn: Callable[[Guard], Awaitable[_T]], *, on_error: Callable[[Exception], object] | None = None
    ) -> _T | None: ...

    @overload
    async def run(
        self, fn: Callable[[Guard], _T], *, on_error: Callable[[Exception], object] | None = None
    ) -> _T | None: ...

    async def run(
        self,
        fn: Callable[[Guard], Awaitable[_T]] | Callable[[Guard], _T],
        *,
        on_error: Callable[[Exception], object] | None = None,
    ) -> _T | None:
        """Waits until this client leads, and awaits ``fn(guard)``. As :meth:`zkcoord.Election.run`.

        If the leadership is lost, ``fn`` is cancelled as by :meth:`Guard.cancel_on_loss`, and called again when this
        client leads again. Cancelling this method withdraws the candidate, or ends the leadership. ``on_error`` may be
        async.
        """
        functions.async_function(fn)
        handler = None if on_error is None else _arguments.function("on_error", on_error)
        run = Run[_T](self._run_loop(handler, owner()), self._client)
        with run:
            while offer := await result_of(run.native.next()):
                if call := run.start(offer, Guard, fn):
                    with call:
                        async with call.guard.cancel_on_loss():
                            with nullcontext() if handler is None else failing_if_cancelled_elsewhere():
                                call.result = await finished(fn, fn(call.guard))
                    if handler is not None and call.error is not None:
                        await finished(handler, handler(call.error))
        return run.result()

    async def leader(self, timeout: float | timedelta | None = None) -> Contender | None:
        """Returns the leader, or ``None`` if there is no candidate. As :meth:`zkcoord.Election.leader`."""
        return await result_of(self._leader(timeout))

    def on_change(self, fn: Callable[[Contender | None], object]) -> Callable[[], None]:
        """Calls ``fn(leader)`` with the leader and then with each new one, in the running event loop.

        ``fn`` is a plain function, which may create tasks. Otherwise as :meth:`zkcoord.Election.on_change`.

        Example::

            unsubscribe = election.on_change(lambda leader: log.info("leader: %s", leader and leader.identity))
        """
        return self._subscribe(fn, in_loop)

    def watch(self) -> LeaderWatch:
        """Returns an iterator over the current leader and then each new one. Makes no request.

        Example::

            async for leader in client.election("/services/billing/leader").watch():
                print(leader.identity if leader else "nobody", "leads")
        """
        return LeaderWatch(self._next_leader(), self._client, self._name)

    def __aiter__(self) -> LeaderWatch:
        return self.watch()


class LeaderWatch(Watch[Contender | None]):
    """An asynchronous iterator over the leaders of an election: :class:`zkcoord.LeaderWatch` for asyncio.

    Made by ``election.watch()``.
    """
