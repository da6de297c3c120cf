"""A block of code that is cancelled if a lock is lost."""

from __future__ import annotations

import asyncio
import math
from functools import partial
from types import TracebackType
from typing import Any

from zkcoord import _zkcoord
from zkcoord._interpreter.task_groups import correct_cancellations
from zkcoord.aio._bridge import LossListener
from zkcoord.aio._owner import current_task
from zkcoord.errors import ZkcoordError

# The seconds between two looks at a task that still runs after the loss.
_INTERVAL = 0.25


class CancelOnLoss:
    """Cancels the task of the block if a lock is lost. Made by ``guard.cancel_on_loss()``, for one block.

    1. On entering, record how many others have cancelled the task.
    2. On the loss, cancel the task. A planned stop first lets it finish its step, for as long as the core says, and
       spares a task that is cleaning up after a cancellation. Both end if an unplanned loss follows. Closing the client
       is a planned stop.
    3. After the grace period, cancel it until it ends. ``asyncio.wait_for`` and others can swallow a cancellation.
    4. On leaving, take these cancellations back. If nobody else has cancelled the task in the meantime, its
       ``CancelledError`` comes from here, and becomes a ``LockLost``.
    """

    def __init__(self, native: _zkcoord.Guard, *, has_guard: bool = True) -> None:
        self._native = native
        self._has_guard = has_guard
        self._task: asyncio.Task[Any] | None = None
        self._listener: LossListener | None = None
        self._cancelled_before = 0
        self._cancellations = 0
        self._is_planned = True
        self._grace_end = math.inf
        self._timer: asyncio.TimerHandle | None = None

    async def __aenter__(self) -> None:
        if self._task is not None:
            raise RuntimeError("cancel_on_loss() is for one block; call it again for another one")
        self._native.check()
        self._task = current_task()
        self._cancelled_before = self._task.cancelling()
        self._listener = LossListener(self._native, partial(self._cancel, self._task))
        self._stop_correcting = correct_cancellations(self._task)

    def _cancel(self, task: asyncio.Task[Any]) -> None:
        loop = task.get_loop()
        was_planned = self._is_planned
        self._is_planned &= self._native.is_handing_over()
        self._grace_end = min(self._grace_end, loop.time() + self._native.grace())
        left = self._grace_end - loop.time()
        is_cleaning_up = self._cancellations > 0 or task.cancelling() > self._cancelled_before
        if self._is_planned and (delay := self._native.until_cancellation()) > 0:
            left = delay
        elif not is_cleaning_up or self._is_planned != was_planned or left <= 0:
            self._cancellations += 1
            task.cancel()
        if not task.done():
            self._timer = loop.call_later(left if 0 < left < _INTERVAL else _INTERVAL, self._cancel, task)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        exception: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._listener is None or self._task is None:
            return
        self._listener.stop()
        self._stop_correcting()
        if self._timer is not None:
            self._timer.cancel()
        for _ in range(self._cancellations):
            self._task.uncancel()
        # A cancellation by others must stay in effect.
        is_ours = self._cancellations > 0 and self._task.cancelling() <= self._cancelled_before
        is_interrupted = is_ours and kind is not None and issubclass(kind, asyncio.CancelledError)
        # Code without its guard cannot have returned early at a planned stop, unless it was cancelled.
        has_finished = not self._has_guard and self._cancellations == 0 and self._native.is_handing_over()
        if is_interrupted or (kind is None and not has_finished and self._native.is_lost()):
            try:
                self._native.check()
            except ZkcoordError as lost:
                raise lost from exception
