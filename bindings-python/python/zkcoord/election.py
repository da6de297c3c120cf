"""An election of one leader, and the iterator over its leaders."""

from __future__ import annotations

from collections.abc import Callable
from datetime import timedelta
from typing import TypeVar

from zkcoord._arguments import functions
from zkcoord._blocking.watch import Watch
from zkcoord._operations.election import ElectionOperations
from zkcoord._operations.run_loop import Run
from zkcoord._runtime import cooperative
from zkcoord._runtime.owner import current_greenlet
from zkcoord.contender import Contender
from zkcoord.guard import Guard

_T = TypeVar("_T")


class Election(ElectionOperations):
    """An election of one leader among all clients of a path. Made by ``client.election(path)``.

    Candidates lead in order of arrival. ``for leader in election:`` is short for ``for leader in election.watch():``.

    Example::

        def lead(guard: zkcoord.Guard) -> None:
            while not guard.lost.wait(timeout=60):
                schedule(fence=guard.token)

        client.election("/services/billing/leader").run(lead)
    """

    def run(
        self, fn: Callable[[Guard], _T], *, on_error: Callable[[Exception], object] | None = None
    ) -> _T | None:
        """Waits until this client leads, and calls ``fn(guard)``.

        - If ``fn`` ends while it leads, the next candidate leads, and this method ends as ``fn`` did. That is what
          ``Election.run()`` of kazoo and ``LeaderSelector`` of Curator do.
        - If the leadership is lost, ``fn`` must return, or raise the :class:`~zkcoord.LockLost` of ``guard.check()``,
          which may be wrapped. This method then waits until it leads again, and calls ``fn`` again.
        - :meth:`resign` or :meth:`leave`, called by any thread, ends it. If it leads, the guard is lost first.

        An outage or an exceeded ``max_hold`` never ends this method: the failure goes to ``on_error``, or else to
        stderr. If ``fn`` wraps an error of zkcoord, keep that as the cause, or a short outage looks like a failure of
        ``fn``. If ``fn`` returns after an outage without having seen a loss, it counts as finished, and this method
        returns with a warning.

        Args:
            fn: The work of a leader. It should watch ``guard.lost``, and pass ``guard.token`` along with its writes.
            on_error: Gets each exception of ``fn``, which then does not end this method: the candidate steps down,
                waits for 1 to 30 seconds, and campaigns again. If the handler raises, so does this method.

        Returns:
            The result of ``fn``, or ``None`` after :meth:`resign`.

        Raises:
            InvalidArgument: ``fn`` is not callable, or does not do its work when it is called: it is async or a
                generator function, or returns an awaitable or a generator.
            WouldDeadlock: This thread leads already, or it runs a callback of zkcoord.
            ZkcoordError: Otherwise as :meth:`Mutex.acquire() <zkcoord.Mutex.acquire>`.
        """
        functions.function(fn)
        handler = None if on_error is None else functions.callback("on_error", on_error)
        run = Run[_T](self._run_loop(handler, current_greenlet()), self._client)
        with run:
            while offer := run.native.next().wait():
                if call := run.start(offer, Guard, fn):
                    with call:
                        call.result = functions.finished(fn, fn(call.guard))
                    if handler and call.error is not None:
                        handler(call.error)
        return run.result()

    def leader(self, timeout: float | timedelta | None = None) -> Contender | None:
        """Returns the leader, or ``None`` if there is no candidate. Two round trips.

        Args:
            timeout: The seconds that the servers may take. ``None``: no limit; 0: try once.

        Raises:
            SequenceExhausted: The leader cannot be told, because the numbers of the path are used up.
            ZkcoordError: Otherwise as for :meth:`Mutex.inspect() <zkcoord.Mutex.inspect>`.

        Example::

            if leader := client.election("/services/billing/leader").leader():
                print(leader.identity, "has been a candidate since", leader.waiting_since)
        """
        return self._leader(timeout).wait()

    def on_change(self, fn: Callable[[Contender | None], object]) -> Callable[[], None]:
        """Calls ``fn(leader)`` with the leader and then with each new one, on a thread of zkcoord.

        ``None`` means that there is no candidate. If leaders change faster than ``fn`` returns, intermediate ones are
        skipped, but never the latest. ``fn`` must not make blocking calls of zkcoord: they raise
        :class:`~zkcoord.WouldDeadlock` there. If the election can no longer be followed, for example because an ACL
        refuses it, the calls end, and ``sys.unraisablehook`` gets the error.

        Returns:
            A function that ends the calls. They also end when the client is closed.

        Raises:
            InvalidArgument: ``fn`` is not callable, or is a coroutine function (``async def``) or a generator function.
            ForkedError: This process is a child of the one that connected.

        Example::

            unsubscribe = election.on_change(lambda leader: log.info("leader: %s", leader and leader.identity))
        """
        return self._subscribe(fn, cooperative.callback)

    def watch(self) -> LeaderWatch:
        """Returns an iterator over the current leader and then each new one. Makes no request.

        Example::

            with client.election("/services/billing/leader").watch() as leaders:
                for leader in leaders:
                    print(leader.identity if leader else "nobody", "leads")
        """
        return LeaderWatch(self._next_leader(), self._client, self._name)

    def __iter__(self) -> LeaderWatch:
        return self.watch()


class LeaderWatch(Watch[Contender | None]):
    """An iterator over the leaders of an election. Made by ``election.watch()``.

    The first item is the current leader, and ``None`` stands for no candidate. If leaders change faster than they are
    requested, intermediate ones are skipped, but never the latest. Otherwise as :class:`~zkcoord.CounterWatch`.
    """
