"""Reports to the core how a function ended, and keeps the result or exception that the core picks for ``run``."""

from __future__ import annotations

import sys
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Generic, Self, TypeVar

from zkcoord import _zkcoord
from zkcoord._interpreter import origin
from zkcoord._interpreter.success import JobStart
from zkcoord._operations.guard import GuardOperations
from zkcoord._runtime import log
from zkcoord._runtime.owner import FunctionScope, new_scope
from zkcoord.errors import Cancelled, ClosedError, LockLost, ZkcoordError

_T = TypeVar("_T")
_Guard = TypeVar("_Guard", bound=GuardOperations)


class Run(Generic[_T]):
    """One call of ``run``. Its ``with`` block surrounds the loop, which leaves at the end of the block."""

    def __init__(
        self,
        native: _zkcoord.RunLoop,
        client: object,
        *,
        is_job: bool = False,
        has_handler: bool = True,
    ) -> None:
        self._is_job = is_job
        self._has_handler = has_handler
        self.native = native
        self._client = client
        self._results: list[_T | None] = []
        self._failures: list[BaseException] = []

    def start(
        self,
        offer: tuple[_zkcoord.Work, _zkcoord.Guard],
        guard_class: type[_Guard],
        fn: object,
    ) -> Call[_T, _Guard] | None:
        """Starts a piece of work. Returns ``None`` if its function ``fn`` must not be called."""
        (work, guard), scope = offer, new_scope()
        # Entered first, because a signal handler may call close() as soon as the work has started.
        scope.enter()
        origin.announce(origin.definition(fn) or origin.call_site(), blocks_thread=False)
        if work.start(scope):
            return Call(self, work, guard_class._of(guard, self._client), scope)
        scope.has_ended = True
        return None

    @contextmanager
    def catching(self) -> Iterator[None]:
        """Ends the run with any exception of the block, which runs on another thread or in another task."""
        try:
            yield
        except BaseException as error:
            self._failures.append(error)
            self.native.leave()

    def result(self) -> _T | None:
        """Returns the result of the run, or raises its exception."""
        if self._failures:
            raise self._failures[0]
        return self._results[0] if self._results else None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, *_: object) -> bool:
        self.native.leave()
        # An error of the loop must not hide how a function ended.
        return isinstance(error, ZkcoordError) and bool(self._results or self._failures)


class Call(Generic[_T, _Guard]):
    """One call of a function. Its ``with`` block surrounds the function, and catches its exception.

    Attributes:
        result: Set by the block.
        error: After the block, the exception to pass to ``on_error``.
    """

    def __init__(self, run: Run[_T], work: _zkcoord.Work, guard: _Guard, scope: FunctionScope) -> None:
        self._run, self._work, self._scope = run, work, scope
        self._job_start = JobStart() if run._is_job else None
        self.shard = work.shard
        self.guard = guard
        self.result: _T | None = None
        self.error: Exception | None = None

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, *_: object) -> bool:
        if self._job_start and error is not None and self._job_start.is_success(kind, error):
            # The job's own sys.exit(0) takes effect once its success is recorded.
            self._run._failures.append(error)
            self._run.native.leave()
            error = None
        elif self._job_start and error is not None and self._job_start.is_stop_request(error):
            # Leave first, so that the core can tell this planned stop from a crash, which uses an attempt.
            self._run.native.leave()
        verdict, failure = self._work.complete(_outcome(error), "" if error is None else _describe(error))
        self._scope.has_ended = True
        self.guard._note_released()
        if verdict == "return":
            self._run._results.append(self.result)
        elif verdict == "raise" and error is not None:
            self._run._failures.append(error)
        elif verdict == "report" and isinstance(error, Exception):
            self.error = error
        if failure is not None:
            log.failure(
                failure,
                error,
                is_handled=verdict == "raise" or (verdict == "report" and self._run._has_handler),
            )
        return not isinstance(error, GeneratorExit)


def _outcome(error: BaseException | None) -> _zkcoord._WorkOutcome:
    if error is None:
        return "returned"
    if not isinstance(error, Exception):
        return "aborted"
    return "interrupted" if _is_interruption(error) else "failed"


def _is_interruption(error: BaseException | None, depth: int = 16) -> bool:
    """Returns ``True`` for a loss, a close or a cancellation, even if wrapped. ``depth`` ends a cycle of causes."""
    if error is None or depth == 0:
        return False
    if isinstance(error, BaseExceptionGroup):
        return all(_is_interruption(member, depth - 1) for member in error.exceptions)
    # asyncio is slow to import, and cannot have cancelled anything unless the program has imported it.
    cancelled = getattr(sys.modules.get("asyncio"), "CancelledError", LockLost)
    return isinstance(error, LockLost | ClosedError | Cancelled | cancelled) or _is_interruption(
        error.__cause__, depth - 1
    )


def _describe(error: BaseException) -> str:
    """Returns the text of an error and of its causes, among which the core looks for an outage."""
    errors, seen = [error], {id(error)}
    for outer in errors:
        cause = outer.__cause__ if outer.__suppress_context__ else outer.__context__
        for inner in (cause, *(outer.exceptions if isinstance(outer, BaseExceptionGroup) else ())):
            if inner is not None and id(inner) not in seen:
                seen.add(id(inner))
                errors.append(inner)
    # Unlike str(), this survives a broken __str__. The core takes no lone surrogates.
    text = "; caused by ".join("".join(traceback.format_exception_only(each)).strip() for each in errors)
    return text.encode(errors="backslashreplace").decode()
