"""Answers to calls that other libraries have and zkcoord has not. Type checkers report them without this module."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NoReturn

# Members of kazoo's client for which zkcoord has nothing.
_NODE_CALLS = ("ensure_path", "transaction")
_RECIPES = ("ChildrenWatch", "Queue", "LockingQueue", "Barrier", "DoubleBarrier")
# Other hosts may still run kazoo, so each call shares kazoo's nodes or says that it does not (docs/migration.md).
_NEW_PATH = "on a new path, because kazoo does not see it"
_FOR_KAZOO_RECIPES = {
    "Lock": 'mutex(path, scheme="kazoo")',
    "ReadLock": 'rw_lock(path, scheme="kazoo").read',
    "WriteLock": 'rw_lock(path, scheme="kazoo").write',
    "Election": 'election(path, scheme="kazoo")',
    "Counter": 'counter(path, format="text"), for integers only',
    "Semaphore": f"semaphore(path, permits) {_NEW_PATH}",
    "SetPartitioner": f"shards(path, count) {_NEW_PATH}",
    "NonBlockingLease": f"mutex(path).try_acquire(), or once(path, every=...) for a job, {_NEW_PATH}",
    **dict.fromkeys(("Party", "ShallowParty"), "group(path), whose members kazoo's Party does not see"),
}
# The members of kazoo's client, and of locks in general, that people look for.
_ON_CLIENTS = {
    **dict.fromkeys(_NODE_CALLS + _RECIPES, "kazoo beside zkcoord, which is no general client"),
    **dict.fromkeys(("get", "exists"), "value(path).get()"),
    "set": "value(path).set(data)",
    "create": "value(path).compare_and_set(None, data), or kazoo for an ephemeral or sequential node",
    "delete": "value(path).delete()",
    "get_children": "value(path).children()",
    "DataWatch": "value(path).watch()",
    "lock": 'mutex(path), with scheme="kazoo" if kazoo locks the same path',
    **_FOR_KAZOO_RECIPES,
    "start": "nothing: connect() returns a client that is connected",
    "stop": "close()",
    "add_listener": "on_state(fn)",
    "retry": "nothing: each call tries again until its timeout, and applies a change once",
    "handler": "the threads of your program: those of gevent and eventlet work too",
}
_RELEASE = "release() of the guard that acquire() returns; use the guard in a `with` statement"
_ON_LOCKS = {
    "release": _RELEASE,
    "unlock": _RELEASE,
    "lock": "acquire()",
    "is_acquired": "is_held of the guard that acquire() returns",
    "contenders": "inspect()",
    "cancel": "a timeout, or client.election(path) with this lock's scheme: leave() ends its wait and its run(fn)",
}
_ON_ELECTIONS = {
    "contenders": "client.mutex(path).inspect(), which lists the leader first",
    "acquire": "run(fn), which calls fn while this client leads",
    "campaign": "run(fn), which calls fn while this client leads",
    "cancel": "leave()",
    "release": "resign()",
}
_ON_RW_LOCKS = {
    "acquire": "read.acquire() or write.acquire()",
    "release": "release() of the guard that read.acquire() or write.acquire() returns",
}
# By the names of the classes.
_ON = {
    "Client": _ON_CLIENTS,
    **dict.fromkeys(("Mutex", "ReentrantMutex", "Semaphore", "MultiMutex"), _ON_LOCKS),
    "RwLock": _ON_RW_LOCKS,
    "Election": _ON_ELECTIONS,
    "Once": {"acquire": "run(fn), which calls fn if it is this client's turn"},
    "Turn": {
        "succeed": "a `with` statement, whose end without an exception reports the success",
        "release": "guard.release(), after which the next client that asks runs the job",
        "token": "guard.token",
    },
    "Counter": {"value": "get()"},
}


class ObjectAdvice:
    """The base of what only zkcoord makes.

    Names what to use in place of members that do not exist, and in place of the constructor the method that makes such
    an object, as the docstring of the class has it.
    """

    if not TYPE_CHECKING:

        def __init_subclass__(cls) -> None:
            super().__init_subclass__()
            # Only where there is advice, because a __getattr__ slows down the access to every attribute.
            if cls.__name__ in _ON and not hasattr(cls, "__getattr__"):
                cls.__getattr__ = _missing_attribute

        def __new__(cls, *made_from: object, **_: object) -> object:
            first = made_from[0] if made_from else ""
            if isinstance(first, str) or (
                isinstance(first, ObjectAdvice) and type(first).__name__ == "Client"
            ):
                maker = re.search("Made by ``(.+?)``", cls.__doc__ or "")
                message = f"{cls.__name__} is not to be called: use {maker[1] if maker else 'a client'}"
                if advice := _FOR_KAZOO_RECIPES.get(cls.__name__):
                    message += f"; to replace kazoo's {cls.__name__}, use client.{advice}"
                raise TypeError(message)
            return super().__new__(cls)


def _missing_attribute(self: object, name: str) -> NoReturn:
    kind = type(self).__name__
    message = f"{kind!r} object has no attribute {name!r}"
    if advice := _ON.get(kind, {}).get(name):
        message += f": use {advice}"
    raise AttributeError(message, name=name, obj=self)


class LockAdvice:
    """The base of locks. Names what to use in place of arguments that do not exist."""

    if not TYPE_CHECKING:

        def __init_subclass__(cls) -> None:
            super().__init_subclass__()
            for name in ("acquire", "try_acquire"):
                if name in vars(cls):
                    setattr(cls, name, _explaining(vars(cls)[name]))


class DecoratorAdvice:
    """The base of what ``lock.locked()`` returns, which other libraries answer with a bool."""

    if not TYPE_CHECKING:

        def __bool__(self) -> NoReturn:
            raise TypeError("locked() returns a decorator: use inspect(), which lists the holders")


class BlockAdvice:
    """The base of a job and of a skipped turn, which cannot be entered because ``with`` cannot skip its block."""

    __slots__ = ()

    if not TYPE_CHECKING:

        def __enter__(self, *_: object) -> NoReturn:
            raise TypeError(
                f"a {type(self).__name__} cannot be entered, because the block would run on every host: use "
                "job.run(fn), or write `if turn := job.begin():` and enter the turn below it"
            )

        __exit__ = __aenter__ = __aexit__ = __enter__


def _explaining(acquire: Callable[..., Any]) -> Callable[..., Any]:
    """Returns the method, which explains arguments that it does not have."""
    permits = inspect.signature(acquire).parameters.get("permits")

    def check(arguments: tuple[object, ...], keywords: dict[str, object]) -> None:
        name = acquire.__qualname__
        if "blocking" in keywords:
            tries = name.endswith("try_acquire")
            advice = (
                "it never waits for the lock" if tries else "use try_acquire(), which returns a guard or None"
            )
            raise TypeError(f"{name}() has no argument 'blocking': {advice}")
        if arguments and permits and permits.kind is permits.KEYWORD_ONLY:
            given = arguments[0]
            advice = (
                "use try_acquire() in place of 'blocking'"
                if isinstance(given, bool)
                else f"permits={given!r} or timeout={given!r}"
            )
            raise TypeError(f"{name}() takes its arguments by name: {advice}")
        if len(arguments) > 1 and not permits:
            raise TypeError(f"{name}() takes its arguments by name: timeout={arguments[1]!r}")
        # As an int, True would acquire one permit.
        if arguments and isinstance(arguments[0], bool) and permits:
            raise TypeError(
                f"{name}() has no argument 'blocking': its first argument is the number of permits"
            )

    @functools.wraps(acquire)
    def call(self: object, *arguments: object, **keywords: object) -> object:
        if arguments or "blocking" in keywords:
            check(arguments, keywords)
        return acquire(self, *arguments, **keywords)

    @functools.wraps(acquire)
    async def call_async(self: object, *arguments: object, **keywords: object) -> object:
        if arguments or "blocking" in keywords:
            check(arguments, keywords)
        return await acquire(self, *arguments, **keywords)

    return call_async if inspect.iscoroutinefunction(acquire) else call
