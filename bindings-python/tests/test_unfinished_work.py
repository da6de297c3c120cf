"""Functions that return before their work is done: it is done under the lock, or refused and not counted."""

import asyncio
import inspect
from collections.abc import AsyncIterator, Callable, Generator, Iterator
from contextlib import contextmanager
from functools import partial, wraps
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox, eventually
from zkcoord import Client, InvalidArgument, aio


async def coroutine(*_: object) -> None:
    pytest.fail("it has run")


def generator(*_: object) -> Iterator[None]:
    yield pytest.fail("it has run")


async def async_generator(*_: object) -> AsyncIterator[None]:
    yield pytest.fail("it has run")


class Awaitable:
    def __await__(self) -> Iterator[None]:
        yield pytest.fail("it has run")


def wrapped(fn: Callable[..., Any]) -> Callable[..., Any]:
    return wraps(fn)(lambda *arguments: fn(*arguments))


def disguises(fn: Callable[..., Any]) -> list[Callable[..., Any]]:
    thing = type("Thing", (), {"__call__": fn})()
    return [fn, partial(fn), wrapped(fn), thing, partial(thing)]


def awaited(fn: Callable[..., Any]) -> Callable[..., Any]:
    async def call(*arguments: object) -> object:
        return fn(*arguments)

    return call


ASYNC = [*disguises(coroutine), *disguises(async_generator), lambda *_: Awaitable()]
GENERATORS = [*disguises(generator), *disguises(async_generator)]
REFUSED = "async|generator|awaitable"


def runners(client: Any, *more: Callable[[Any], Any]) -> list[Callable[[Any], Any]]:
    misses = client.miss_guard("/misses")
    return [client.once("/job").run, client.election("/leader").run, partial(misses.load, "key"), *more]


def test_unfinished_work_is_refused_and_not_counted(client: Client) -> None:
    # A coroutine that is not closed would fail the test by its warning.
    for run in runners(client):
        for fn in ASYNC + GENERATORS:
            with pytest.raises(InvalidArgument, match=REFUSED):
                run(fn)
        assert run(lambda *_: "ran") == "ran"


def test_a_refused_lookup_is_neither_a_hit_nor_a_miss(client: Client) -> None:
    misses, asked = client.miss_guard("/misses", threshold=2), list[str]()
    misses.load("key", asked.append)
    with pytest.raises(InvalidArgument):
        misses.load("key", wrapped(coroutine))
    for _ in range(2):
        misses.load("key", asked.append)
    assert len(asked) == 2


def test_a_decorated_function_must_not_need_an_event_loop(client: Client) -> None:
    mutex = client.mutex("/lock")
    for fn in ASYNC:
        with pytest.raises(InvalidArgument, match=REFUSED):
            mutex.locked(fn)()
        assert not mutex.inspect()


async def test_a_task_is_refused_unless_it_is_done(client: Client) -> None:
    task = asyncio.create_task(coroutine())
    with pytest.raises(InvalidArgument, match="returned an awaitable"):
        client.once("/job").run(lambda: task)
    await asyncio.wait([task])
    assert task.cancelled()
    await (done := asyncio.create_task(asyncio.sleep(0)))
    assert client.once("/job").run(lambda: done) is done


def test_a_generator_expression_is_computed_under_the_lock(client: Client) -> None:
    mutex = client.mutex("/lock")
    for run in runners(client, lambda fn: mutex.locked(fn)()):
        seen: list[int] = []
        items = run(lambda *_, seen=seen: (seen.append(each) or each for each in (1, 2)))
        assert seen == [1, 2]
        assert list(items) == [1, 2]


async def test_callers_that_wait_for_one_key_do_not_share_a_generator(sandbox: Sandbox) -> None:
    async def query(_: str) -> Iterator[int]:
        return (each for each in (1, 2))

    async with aio.connect(sandbox.hosts) as client:
        misses = client.miss_guard("/misses")
        found = await asyncio.gather(*(misses.load("key", query) for _ in range(3)))
    assert [list(items or ()) for items in found] == [[1, 2]] * 3


def test_a_decorated_generator_holds_the_lock_while_it_is_iterated(client: Client) -> None:
    mutex = client.mutex("/lock")

    def holders(*_: object) -> Generator[int, None, str]:
        try:
            yield len(mutex.inspect())
            return "result"
        finally:
            assert mutex.inspect()

    for fn in disguises(holders):
        items = mutex.locked(fn)()
        assert next(items) == 1
        with pytest.raises(StopIteration, match="result"):
            next(items)
        assert not mutex.inspect()
        next(items := mutex.locked(fn)())
        items.close()
        assert not mutex.inspect()
        mutex.locked(fn)()  # dropped before its first item
        assert not mutex.inspect()
    assert inspect.isgeneratorfunction(mutex.locked(holders))


def test_a_generator_that_cannot_keep_the_lock_is_refused(client: Client) -> None:
    mutex, rw_lock = client.mutex("/lock"), client.rw_lock("/lock")
    cases: list[tuple[Any, Any]] = [(mutex, lambda: generator()), (mutex, contextmanager(generator))]
    owned = (client.reentrant_mutex("/lock"), rw_lock.read, rw_lock.write)
    for lock, fn in cases + [(lock, fn) for lock in owned for fn in disguises(generator)]:
        with pytest.raises(InvalidArgument, match=r"generator|@contextmanager"):
            lock.locked(fn)()
        assert not mutex.inspect()


def test_values_and_exceptions_reach_a_decorated_generator(client: Client) -> None:
    @client.mutex("/lock").locked
    def echo() -> Generator[object, object, None]:
        try:
            yield (yield None)
        except KeyError:
            yield "caught"

    items = echo()
    assert (next(items), items.send(7), items.throw(KeyError())) == (None, 7, "caught")
    items.close()


def test_a_decorated_generator_is_not_resumed_after_a_loss(sandbox: Sandbox, client: Client) -> None:
    @client.mutex("/lock").locked(max_hold=0.5)
    def items() -> Iterator[None]:
        yield None
        pytest.fail("it was resumed")

    with pytest.raises(zkcoord.LockLost):
        for _ in items():
            sandbox.client().mutex("/lock").acquire(timeout=TIMEOUT).release()


def test_a_callback_that_does_nothing_is_refused_or_reported(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    errors: list[BaseException] = []
    monkeypatch.setattr("sys.unraisablehook", lambda raised: errors.append(raised.exc_value))
    with client.mutex("/lock") as guard:
        for fn in (generator, async_generator):
            with pytest.raises(InvalidArgument, match="generator function"):
                guard.on_lost(fn)
        guard.on_lost(wrapped(generator))
        guard.max_hold(0.01)
        assert eventually(lambda: bool(errors))
    assert "returned a generator" in str(errors.pop())


async def test_asyncio_refuses_generators_and_awaits_nested_coroutines(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:
        locked: Any = client.mutex("/lock").locked
        for run in runners(client, lambda fn: locked(awaited(fn))()):
            for fn in GENERATORS + [awaited(fn) for fn in GENERATORS]:
                with pytest.raises(InvalidArgument, match="generator"):
                    await run(fn)
            assert await run(awaited(awaited(awaited(lambda *_: "ran")))) == "ran"


async def test_asyncio_returns_values_that_happen_to_be_awaitable(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:
        for value in (Awaitable(), asyncio.Future[None]()):
            assert await client.miss_guard("/m").load("key", awaited(lambda _, value=value: value)) is value


async def test_an_async_generator_expression_is_computed_under_the_lock(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:
        mutex = client.mutex("/lock")

        @mutex.locked
        async def holders() -> AsyncIterator[int]:
            return (len(await mutex.inspect()) for _ in range(2))

        assert [each async for each in await holders()] == [1, 1]


async def test_a_decorated_async_generator_holds_the_lock_while_it_is_iterated(sandbox: Sandbox) -> None:
    async with aio.connect(sandbox.hosts) as client:
        mutex = client.mutex("/lock")

        @mutex.locked
        async def echo() -> AsyncIterator[object]:
            try:
                yield (yield len(await mutex.inspect()))
            except KeyError:
                yield "caught"

        assert [each async for each in echo()] == [1, None]
        items = echo()
        assert (await anext(items), await items.asend(7), await items.athrow(KeyError())) == (1, 7, "caught")
        await items.aclose()
        assert not await mutex.inspect()

        @mutex.locked(max_hold=0.5)
        async def hang() -> AsyncIterator[None]:
            yield None
            await asyncio.Event().wait()

        with pytest.raises(zkcoord.LockLost):
            [each async for each in hang()]
