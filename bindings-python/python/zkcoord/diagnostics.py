"""For tools that examine an ensemble without changing it, as ``zkcoord doctor`` does."""

from __future__ import annotations

import inspect
from collections.abc import Sequence
from datetime import timedelta
from typing import Any

import zkcoord
from zkcoord import _arguments
from zkcoord._blocking.side_by_side import side_by_side
from zkcoord._interpreter import origin
from zkcoord._interpreter.secrets import takes_secrets
from zkcoord._operations.connect import connect_operation
from zkcoord.client import Client
from zkcoord.object_info import ObjectInfo

__all__ = ["connect_to_inspect", "empty_directories", "missing_chroot"]


@takes_secrets
def connect_to_inspect(hosts: str, **options: object) -> Client:
    """Connects as :func:`zkcoord.connect` does, with the same options, but does not create a missing chroot."""
    arguments: dict[str, Any] = {**(inspect.unwrap(zkcoord.connect).__kwdefaults__ or {}), **options}
    return Client(connect_operation(hosts, create_chroot=False, **arguments).wait(), hosts)


def servers_and_chroot(client: Client) -> tuple[str, str]:
    """Returns the client's connect string without its chroot, and the chroot, which is empty if there is none."""
    return client._native.servers_and_chroot()


def ask_holder(client: Client, node: str, timeout: float | timedelta | None = None) -> bytes | None:
    """Returns the raw answer of a node's holder to ``zkcoord why``, or ``None`` if the node is gone.

    It rewrites the node, which the waiters of some libraries take for a release. The command checks that first.
    """
    return client._native.ask_holder(_arguments.text("node", node), _arguments.timeout(timeout)).wait()


def identify_each(client: Client, paths: Sequence[str], timeout: float | None) -> list[list[ObjectInfo]]:
    """Returns what :meth:`zkcoord.Client.identify` does for each path, and takes about as long as for one."""
    reads = [client._identify(path, timeout) for path in paths]
    with side_by_side(reads) as done:
        found = {index: reads[index].result() for index in done}
    return [found[index] for index in range(len(paths))]


def fix_site(site: str) -> None:
    """Makes ``zkcoord why`` show ``site`` in place of the line of each acquire in this process."""
    origin.fix_site(site)


def missing_chroot(client: Client, timeout: float | timedelta | None = None) -> str | None:
    """Returns the path of the client's chroot if there is no such node."""
    return client._native.missing_chroot(_arguments.timeout(timeout)).wait()


def empty_directories(
    client: Client, path: str, above: int, timeout: float | timedelta | None = None
) -> tuple[str, int]:
    """Returns the node at or above ``path`` that has the most empty directories, and an estimate of their number.

    Only nodes with more children than ``above`` are examined. Beyond 100,000, all children count.
    """
    path, above = _arguments.text("path", path), _arguments.count("above", above)
    return client._native.empty_directories(path, above, _arguments.timeout(timeout)).wait()
