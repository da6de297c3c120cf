"""Slips of people who know other libraries: the errors name what to use."""

import asyncio
import copy
import pickle
import re
from collections.abc import Callable
from typing import Any

import pytest
import zkcoord
from conftest import TIMEOUT, Sandbox
from documents import ROOT
from kazoo.client import KazooClient
from zkcoord import Client, aio


def test_a_lock_explains_that_its_guard_releases_it(client: Client) -> None:
    sides = client.rw_lock("/l")
    for lock in (client.mutex("/l"), sides.write, client.reentrant_mutex("/l"), client.semaphore("/l", 1)):
        with pytest.raises(AttributeError, match=r"has no attribute 'release': use release\(\) of the guard"):
            lock.release()  # type: ignore[union-attr]
        with pytest.raises(TypeError, match=r"use inspect\(\), which lists the holders"):
            bool(lock.locked())


@pytest.mark.parametrize(
    ("name", "advice"),
    [
        ("lock", r"mutex\(path\)"),
        ("start", "nothing"),
        ("stop", r"close\(\)"),
        ("retry", "nothing: each call tries again"),
        ("handler", "the threads of your program"),
        ("ensure_path", "kazoo beside zkcoord"),
        ("Barrier", "kazoo beside zkcoord"),
    ],
)
def test_a_client_names_its_method_for_that_of_another_library(
    client: Client, name: str, advice: str
) -> None:
    with pytest.raises(AttributeError, match=f"'Client' object has no attribute '{name}': use {advice}"):
        getattr(client, name)
    with pytest.raises(AttributeError, match=r"'Client' object has no attribute 'other'$"):
        client.other  # type: ignore[attr-defined]  # noqa: B018


def advice_for(client: Client, name: str) -> str:
    with pytest.raises(AttributeError) as raised:
        getattr(client, name)
    return str(raised.value).partition(": use ")[2]


@pytest.mark.parametrize(
    ("name", "rival"), [("Lock", "Lock"), ("ReadLock", "WriteLock"), ("WriteLock", "ReadLock")]
)
def test_the_advised_lock_excludes_kazoo(sandbox: Sandbox, client: Client, name: str, rival: str) -> None:
    kazoo = KazooClient(sandbox.hosts)
    kazoo.start(TIMEOUT)
    try:
        with eval(f"client.{advice_for(client, name)}", {"client": client, "path": "/lock"}):
            assert not getattr(kazoo, rival)("/lock").acquire(blocking=False)
    finally:
        kazoo.stop()
        kazoo.close()


@pytest.mark.parametrize(
    "name", ["Counter", "Election", "Party", "Semaphore", "SetPartitioner", "NonBlockingLease"]
)
def test_advice_for_kazoo_agrees_with_the_manual(client: Client, name: str) -> None:
    page = (ROOT / "docs/migration.md").read_text(encoding="utf-8")
    ((call, remark),) = re.findall(rf"^\| `{name}`[^|]*\| `(.+?)`(.*)", page, re.MULTILINE)
    advice = advice_for(client, name)
    assert advice.startswith(call)
    assert ("new path" in advice) == ("new path" in remark)


def test_other_objects_name_their_methods_too(client: Client) -> None:
    made: list[tuple[object, str, str]] = [
        (client.mutex("/l"), "contenders", "inspect()"),
        (client.mutex("/l"), "cancel", "a timeout, or client.election(path)"),
        (client.rw_lock("/l"), "acquire", "read.acquire() or write.acquire()"),
        (client.election("/e"), "acquire", "run(fn)"),
        (client.election("/e"), "campaign", "run(fn)"),
        (client.election("/e"), "contenders", "client.mutex(path).inspect()"),
        (client.once("/o"), "acquire", "run(fn)"),
        (client.counter("/c"), "value", "get()"),
    ]
    for thing, name, advice in made:
        with pytest.raises(AttributeError, match=re.escape(f"has no attribute {name!r}: use {advice}")):
            getattr(thing, name)
        assert not hasattr(thing, "other")


def test_a_turn_names_its_block_and_its_guard(client: Client) -> None:
    turn: Any
    with client.once("/job").begin() as turn:
        for name, advice in (("succeed", "a `with` statement"), ("token", "guard.token")):
            with pytest.raises(
                AttributeError, match=f"'Turn' object has no attribute {name!r}: use {advice}"
            ):
                getattr(turn, name)


def test_blocking_is_answered_by_try_acquire(client: Client) -> None:
    locks: list[Any] = [client.mutex("/l"), client.multi_mutex(["/l"]), client.semaphore("/l", 1)]
    for lock in locks:
        with pytest.raises(TypeError, match=r"acquire\(\) has no argument 'blocking': use try_acquire\(\)"):
            lock.acquire(blocking=False)
        with pytest.raises(TypeError, match=r"try_acquire\(\) has no argument 'blocking': it never waits"):
            lock.try_acquire(blocking=False)
        with pytest.raises(TypeError, match=r"by name: (timeout=5|use try_acquire)"):
            lock.acquire(True, 5)


def test_a_semaphore_takes_its_permits_only_by_name(client: Client) -> None:
    semaphore: Any = client.semaphore("/s", permits=10)
    with pytest.raises(TypeError, match="by name: permits=5 or timeout=5"):
        semaphore.acquire(5)


def test_the_awaited_methods_answer_in_the_same_way(client: Client) -> None:
    semaphore: Any = aio.Semaphore(client.semaphore("/s", permits=3)._native, client, "/s")
    with pytest.raises(TypeError, match="by name: permits=2 or timeout=2"):
        semaphore.acquire(2)
    with pytest.raises(TypeError, match="no argument 'blocking'"):
        asyncio.run(semaphore.try_acquire(False))


def test_a_forgotten_await_is_named(client: Client) -> None:
    pending: Any = aio.Semaphore(client.semaphore("/s", permits=3)._native, client, "/s").acquire()
    with pytest.raises(AttributeError, match="no attribute 'token': it is a coroutine, so await it first"):
        pending.token  # noqa: B018
    pending.close()


@pytest.mark.parametrize("module", [zkcoord, aio])
def test_a_class_names_the_method_that_makes_its_objects(client: Client, module: Any) -> None:
    made: list[tuple[Callable[[], object], str]] = [
        (lambda: module.Client("zk1:2181"), "Client is not to be called: use connect(hosts)"),
        (lambda: module.Client(hosts="zk1:2181"), "Client is not to be called: use connect(hosts)"),
        (lambda: module.Mutex(client, "/lock"), "Mutex is not to be called: use client.mutex(path)"),
        (lambda: module.RwLock("/lock"), "RwLock is not to be called: use client.rw_lock(path)"),
        (lambda: module.Election(client, "/e"), 'Election, use client.election(path, scheme="kazoo")'),
        (lambda: module.Guard(), "Guard is not to be called: use lock.acquire()"),
    ]
    for make, message in made:
        with pytest.raises(TypeError, match=re.escape(message)):
            make()


def test_what_belongs_to_a_session_cannot_be_pickled_or_copied(client: Client) -> None:
    with client.mutex("/lock").acquire() as guard:
        for thing in (client, client.mutex("/lock"), client.counter("/counter"), client.rw_lock("/l"), guard):
            for copied in (pickle.dumps, copy.deepcopy):
                with pytest.raises(
                    TypeError, match=r"^zkcoord\.\w+ cannot be pickled or copied: it belongs to"
                ):
                    copied(thing)
        for owner in (client, guard):
            with pytest.raises(TypeError, match="cannot be pickled or copied"):
                copy.copy(owner)
