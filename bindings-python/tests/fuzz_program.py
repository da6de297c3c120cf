"""Calls everything that the package has with arguments that nobody should give. Started by test_fuzz.py.

    python fuzz_program.py HOSTS SEED ROUNDS

Every call must return, or raise an error of zkcoord that is not a bug, within a time. It prints each call before it is
made, so that the last line names the one that ended the process.
"""

import asyncio
import enum
import faulthandler
import inspect
import sys
import warnings
from collections.abc import Callable
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import Any

import hypothesis
import zkcoord
from hypothesis import strategies as st
from zkcoord import aio

# The seconds after which a call counts as one that hangs. The servers of the tests may be busy.
PATIENCE = 20


class Mischief(Exception):
    """Raised by the objects of :class:`Hostile`."""


class Hostile:
    """An object that does nothing that Python asks of it. Drawn as its class, because hypothesis prints its draws."""

    def _refuse(self, *_: object) -> Any:
        raise Mischief

    __index__ = __int__ = __float__ = __bool__ = __iter__ = __len__ = __repr__ = __str__ = __call__ = _refuse
    __fspath__ = __lt__ = __add__ = __getitem__ = _refuse


class Number(enum.IntEnum):
    LARGE = 2**62


def _nothing(*_: object) -> None:
    pass


ANYTHING = st.one_of(
    st.none(),
    st.booleans(),
    st.integers(),
    st.integers(-3, 3),
    st.floats(),
    st.text(),
    st.text(st.characters(), min_size=1).map(lambda text: "/" + text),
    st.binary(),
    st.lists(st.text()),
    st.tuples(st.text(), st.binary()),
    st.dictionaries(st.text(), st.integers()),
    st.sampled_from(
        [
            10**400, 2**63, -(2**63) - 1, 2**31, 5e-324, 1j, Decimal("NaN"), Fraction(1, 3), Number.LARGE,
            Hostile, _nothing, Path("/a"), "\ud800", "/a\0", "/" * 3000, bytearray(b"a"),
            memoryview(b"abcd")[::2], b"x" * 2**21, "/a", "/a/b", "kazoo", "i32", "read", "kazoo\n",
        ]
    ),
)  # fmt: skip
TIMEOUTS = st.one_of(
    st.sampled_from([0, 0.01, Fraction(1, 100)]), ANYTHING.filter(lambda value: not _is_long(value))
)


def _is_long(timeout: object) -> bool:
    """Returns whether a call may wait for so long that it cannot be distinguished from one that hangs."""
    if timeout is None:
        return True
    try:
        return float(timeout) > 1  # type: ignore[arg-type]
    except Mischief:
        return False
    except (TypeError, ValueError, OverflowError):
        return isinstance(timeout, int)


async def result_of(function: Callable[..., Any], **arguments: Any) -> Any:
    """Calls a function of either API, in a running event loop."""
    result = function(**arguments)
    return await result if inspect.isawaitable(result) else result


async def functions(module: Any, hosts: str) -> list[tuple[str, Callable[..., Any]]]:
    """Returns the public functions of a module, and the methods of an object of each class."""
    client = await result_of(module.connect, hosts=hosts)
    guard = await result_of(client.mutex(f"/fuzz/held-{module.__name__}").acquire, timeout=PATIENCE)
    counter = client.counter("/fuzz/counter")
    objects = [
        client, guard, guard.lost, counter, counter.watch(), counter.block(10), client.mutex("/fuzz/mutex"),
        client.reentrant_mutex("/fuzz/reentrant"), client.multi_mutex(["/fuzz/a", "/fuzz/b"]),
        client.rw_lock("/fuzz/rw").read, client.rw_lock("/fuzz/rw").write, client.semaphore("/fuzz/s", 3),
        client.striped_counter("/fuzz/striped"), client.window_counter("/fuzz/window"),
        client.rate_limiter("/fuzz/limit", permits=100), client.miss_guard("/fuzz/misses"),
        client.once("/fuzz/job"), client.election("/fuzz/leader"),
    ]  # fmt: skip
    found = [(f"{module.__name__}.connect", module.connect)]
    for thing in objects:
        for name, method in inspect.getmembers(thing, inspect.ismethod):
            # Closing and releasing would leave nothing to call, and a decorator calls nothing by itself.
            if name[0] != "_" and name not in ("close", "release", "locked"):
                found.append((f"{module.__name__}.{type(thing).__name__}.{name}", method))
    return found


async def call(name: str, function: Callable[..., Any], arguments: dict[str, Any]) -> None:
    """Calls the function. Fails if it raises anything but an error that its caller deserves."""
    print(name, ascii(arguments)[:300], flush=True)
    arguments = {name: Hostile() if value is Hostile else value for name, value in arguments.items()}
    faulthandler.dump_traceback_later(PATIENCE, exit=True)
    try:
        result = await result_of(function, **arguments)
    except Mischief:
        return
    except zkcoord.InternalError:
        raise
    except zkcoord.ZkcoordError as error:
        str(error)
        return
    finally:
        faulthandler.cancel_dump_traceback_later()
    if isinstance(result, (zkcoord.Turn, aio.Turn)):
        result = result.guard
    if isinstance(result, (zkcoord.Guard, aio.Guard)):
        await result_of(result.release)
    repr(result)


def main(hosts: str, seeds: range) -> None:
    """Makes a hundred such calls for each seed."""
    # Objects that are thrown away warn, and so do coroutines of calls that were refused.
    warnings.simplefilter("ignore")
    with asyncio.Runner() as runner:
        targets = [each for module in (zkcoord, aio) for each in runner.run(functions(module, hosts))]

        # A text only extends the chroot, because it might be the name of somebody's host.
        servers = ANYTHING.map(lambda value: f"{hosts}/{value}" if isinstance(value, str) else value)
        strategies = {"hosts": servers}

        @hypothesis.settings(
            max_examples=100, deadline=None, database=None, suppress_health_check=list(hypothesis.HealthCheck)
        )
        @hypothesis.given(st.data())
        def fuzz(data: st.DataObject) -> None:
            name, function = data.draw(st.sampled_from(targets), "function")
            arguments = {
                one.name: data.draw(
                    strategies.get(one.name, TIMEOUTS if "timeout" in one.name else ANYTHING), one.name
                )
                for one in inspect.signature(function).parameters.values()
                if one.default is one.empty or data.draw(st.booleans(), f"with {one.name}")
            }
            for limit in {"timeout", "connect_timeout"} & inspect.signature(function).parameters.keys():
                arguments.setdefault(limit, 0.01)
            runner.run(call(name, function, arguments))

        for seed in seeds:
            hypothesis.seed(seed)(fuzz)()


if __name__ == "__main__":
    seed, rounds = map(int, sys.argv[2:])
    main(sys.argv[1], range(seed, seed + rounds))
