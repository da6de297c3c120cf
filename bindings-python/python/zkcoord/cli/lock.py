"""The command ``zkcoord lock PATH -- CMD...``, which runs a command while a lock is held."""

from __future__ import annotations

import argparse
import time
from collections.abc import Callable
from functools import partial

from zkcoord.cli import command, exit_codes, kinds, options
from zkcoord.cli.console import Console
from zkcoord.cli.progress import Progress
from zkcoord.client import Client
from zkcoord.errors import AcquireTimeout, InvalidArgument
from zkcoord.guard import Guard
from zkcoord.object_info import ObjectInfo
from zkcoord.pool import acquire_any

# The seconds that a pool gets after its deadline.
_LAST_CHANCE = 0.25

_DESCRIPTION = """\
Acquires the lock at PATH, runs a command, releases the lock, and exits with the command's
exit code. After a signal or a loss, it waits for the command's descendants too.

The command gets the fencing token in ZKCOORD_TOKEN and the lock's path in ZKCOORD_LOCK. It
runs in its own process group, and signals are forwarded to it. If the lock is about to be lost,
the group gets SIGTERM, and then SIGKILL before anyone else can acquire the lock. On Linux, so
do descendants in other groups, as under timeout(1) or su -c, unless they are daemons.

With --any, it holds whichever of the paths is free first. Callers are served in order.
"""
_EPILOG = """\
examples:
  zkcoord lock /locks/report -- ./make-report --daily
  zkcoord lock --timeout 60 /locks/report -- sh -c './publish --fence "$ZKCOORD_TOKEN"'
  zkcoord lock --skip-ok /locks/report -- ./make-report                # skip it if the lock is held
  zkcoord lock --permits 3 /limits/downloads -- ./download             # at most three at a time
  zkcoord lock --any /gpus/0 /gpus/1 -- sh -c './train "$ZKCOORD_LOCK"'
  zkcoord lock --shared /locks/catalogue -- ./look-up                  # other readers may hold it too
  zkcoord lock --max-hold 1h /locks/report -- ./make-report            # stop it if it hangs

exit codes: the command's, or 128 + N if signal N killed it; 75 timed out; 76 the command
exited with 0, but had lost the lock or exceeded --max-hold; 126 command not executable;
127 command not found. For 64, 65, 69 and 77, see zkcoord --help.
"""


def add_to(commands: options.Commands) -> None:
    """Adds the command to the command line."""
    parser = options.add_command(
        commands,
        "lock",
        run,
        summary="run a command while holding a lock",
        description=_DESCRIPTION,
        epilog=_EPILOG,
        path="the lock's path, like /locks/report",
        takes_command=True,
    )
    parser.usage = (
        "zkcoord lock [options] PATH -- CMD...\n       zkcoord lock --any [options] PATH... -- CMD..."
    )
    waiting = parser.add_mutually_exclusive_group()
    waiting.add_argument(
        "--timeout",
        metavar="S",
        type=options.duration,
        help="seconds to wait for the lock; default: no limit",
    )
    waiting.add_argument(
        "--try", dest="timeout", action="store_const", const=0.0, help="do not wait; same as --timeout 0"
    )
    parser.add_argument(
        "--skip-ok",
        action="store_true",
        help="exit silently with 0 if others hold the lock; waits only with --timeout",
    )
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument(
        "--any", action="store_true", help="take one of several mutexes, whichever is free first"
    )
    kind.add_argument("--shared", action="store_true", help="take a read lock, shared with other readers")
    kind.add_argument(
        "--write", action="store_true", help="take a write lock; only needed with Curator's read/write locks"
    )
    kind.add_argument(
        "--permits",
        metavar="N",
        type=options.count,
        help="use a semaphore with N permits",
    )
    parser.add_argument(
        "--take",
        metavar="K",
        type=options.count,
        default=1,
        help="the number of permits to acquire; default: 1",
    )
    options.add_scheme(parser)
    command.add_options(parser)


def run(given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    command.check(given)
    if given.permits and given.scheme == "kazoo":
        raise InvalidArgument(f"--scheme {given.scheme}: semaphores support only the scheme curator")
    if given.take > (given.permits or 1):
        raise InvalidArgument(f"--take {given.take}: must be at most {given.permits or 1}, see --permits")
    if given.skip_ok and given.timeout is None:
        given.timeout = 0.0
    paths: list[str] = given.paths if given.any else [given.path]
    deadline = None if given.timeout is None else time.monotonic() + given.timeout
    with options.connect(given, within=given.timeout) as client:
        locked = command.LockedCommand(given, out, client)
        found = kinds.at_each(client, paths, command.time_left(client, deadline))
        for path, objects in zip(paths, found, strict=True):
            _check_kind(given, path, objects, out, client, command.time_left(client, deadline))
        try:
            if len(paths) > 1:
                path, guard = _acquire_any(given, out, client, deadline)
            else:
                path, guard = given.path, _acquire(given, out, client, deadline)
        except AcquireTimeout as error:
            # An outage remains an error, because it may keep every host from running the command.
            if not given.skip_ok or error.unreachable:
                raise
            if out.json or given.verbose:
                out.event(
                    "skipped", f"{', '.join(paths)} {'are' if paths[1:] else 'is'} held by others", why="held"
                )
            return exit_codes.OK
        with guard:
            return locked.run(guard, path).code


def _check_kind(
    given: argparse.Namespace,
    path: str,
    objects: list[ObjectInfo],
    out: Console,
    client: Client,
    timeout: float | None,
) -> None:
    if given.permits:
        # A number of permits that Curator or zkcoord 0.3 has stored looks like a 32-bit counter.
        found = kinds.expect(objects, "a semaphore", ("semaphore", "counter"))
        if found and found.kind == "counter" and kinds.counter_format(client, found, timeout) != "i32":
            raise kinds.refusal(found, "a semaphore")
        return
    kinds.expect_lock(client, objects, "a mutex or read/write lock", timeout)
    if any(each.kind == "once" for each in objects) and not given.quiet:
        text = f"{path} is also a job of zkcoord once, whose runs this lock does not exclude"
        out.event("warning", text, message=text)


def _acquire(given: argparse.Namespace, out: Console, client: Client, deadline: float | None) -> Guard:
    acquire: Callable[..., Guard]
    try_acquire: Callable[[], Guard | None]
    if given.permits:
        semaphore = client.semaphore(given.path, given.permits)
        acquire = partial(semaphore.acquire, permits=given.take)
        try_acquire = partial(semaphore.try_acquire, permits=given.take)
    elif given.shared or given.write:
        sides = client.rw_lock(given.path, scheme=given.scheme)
        side = sides.read if given.shared else sides.write
        acquire, try_acquire = side.acquire, side.try_acquire
    else:
        mutex = client.mutex(given.path, scheme=given.scheme)
        acquire, try_acquire = mutex.acquire, mutex.try_acquire
    if given.timeout == 0:
        guard = try_acquire()
        if guard is None:
            raise AcquireTimeout(f"{given.path} is held by others, and --try does not wait")
        return guard
    with Progress(given, [given.path], out, client):
        return acquire(timeout=_remaining(deadline))


def _acquire_any(
    given: argparse.Namespace, out: Console, client: Client, deadline: float | None
) -> tuple[str, Guard]:
    mutexes = [client.mutex(path, scheme=given.scheme) for path in given.paths]
    # If connecting has used up the timeout, allow a moment more. With 0, all paths would be tried in turn.
    timeout = given.timeout and (_remaining(deadline) or _LAST_CHANCE)
    with Progress(given, given.paths, out, client):
        index, guard = acquire_any(mutexes, timeout)
    return given.paths[index], guard


def _remaining(deadline: float | None) -> float | None:
    return None if deadline is None else max(0.0, deadline - time.monotonic())
