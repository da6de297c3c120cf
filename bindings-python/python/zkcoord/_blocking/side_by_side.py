"""Runs several native operations at the same time, for one blocking call."""

from __future__ import annotations

import selectors
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

from zkcoord import _zkcoord

# The seconds between two checks for signals, which do not end a wait if another thread receives them.
_SLICE = 0.05


@contextmanager
def side_by_side(
    ops: Sequence[_zkcoord.Op[Any]], before_each: Callable[[], object] = lambda: None
) -> Generator[Iterator[int], None, None]:
    """Starts the operations, and provides their indexes as they complete. Leaving the block abandons them."""
    completions = _zkcoord.CompletionQueue()

    def next_done() -> int:
        while not (done := completions.drain(1)):
            selector.select(_SLICE)
        return done[0]

    with selectors.DefaultSelector() as selector, ExitStack() as started:
        for index, op in enumerate(ops):
            started.callback(op.abandon)
            before_each()
            op.start(completions, index)
        selector.register(completions.fileno(), selectors.EVENT_READ)
        yield (next_done() for _ in ops)
