"""Random calls by values, a guard and kazoo, compared with a model of plain ZooKeeper."""

import asyncio
import random
from collections.abc import Iterator
from dataclasses import dataclass
from posixpath import basename, dirname

import pytest
from conftest import FULL, SESSION_TIMEOUT, TIMEOUT, Sandbox
from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError, NotEmptyError
from kazoo.security import OPEN_ACL_UNSAFE
from zkcoord import InvalidArgument, Stored, aio

MARKER = "_zkcoord-00000000000000000000000000000002-0"
PATHS = ["/a", "/a", "/a/b", "/a/b", "/a/b/c", "/d"]
# The last one resembles the permit count of a semaphore.
DATA = [b"", b"", b"", b"one", b"two", b"\0\0\0\2"]
REFUSALS = {
    NoNodeError: "no such node",
    NodeExistsError: "such a node already",
    BadVersionError: "another version",
    NotEmptyError: "has children",
}
SEEDS_PER_TEST = 40


@dataclass
class Node:
    data: bytes = b""
    version: int = 0
    had_children: bool = False
    is_marked: bool = False

    def needs_marker(self) -> bool:
        return self.is_marked or (self.had_children and (self.data, self.version) == (b"", 0))


@dataclass
class Write:
    kind: str
    path: str
    data: bytes
    version: int | None


class Model:
    """ZooKeeper's tree, plus the marker that zkcoord adds to data in a directory, or in place of one."""

    def __init__(self, root: str) -> None:
        self.nodes = {root: Node()}
        self.remembered: set[str] = set()

    def children(self, path: str) -> list[str]:
        return sorted(basename(other) for other in self.nodes if dirname(other) == path)

    def apply(self, write: Write, *, by_zkcoord: bool = True) -> str:
        node, parent = self.nodes.get(write.path), self.nodes.get(dirname(write.path))
        if write.kind == "delete" and by_zkcoord and node and node.needs_marker():
            self.remembered.add(write.path)
        if write.kind == "create" and parent:
            if node:
                return "such a node already"
            is_marked = by_zkcoord and write.data != b"" and write.path in self.remembered
            self.nodes[write.path], parent.had_children = Node(write.data, is_marked=is_marked), True
        elif not node:
            return "no such node"
        elif write.version not in (None, node.version):
            return "another version"
        elif write.kind == "set":
            node.is_marked |= by_zkcoord and node.needs_marker()
            node.data, node.version = write.data, node.version + 1
        elif self.children(write.path) or (node.is_marked and not by_zkcoord):
            return "has children"
        else:
            del self.nodes[write.path]
        return "ok"

    def store(self, path: str, data: bytes) -> None:
        if (parent := dirname(path)) not in self.nodes:
            self.store(parent, b"")
            self.nodes[parent].version = 1
        assert self.apply(Write("set" if path in self.nodes else "create", path, data, None)) == "ok"


def plain_write(kazoo: KazooClient, write: Write) -> str:
    version = -1 if write.version is None else write.version
    try:
        if write.kind == "create":
            kazoo.create(write.path, write.data)
        elif write.kind == "set":
            kazoo.set(write.path, write.data, version)
        else:
            kazoo.delete(write.path, version)
    except tuple(REFUSALS) as error:
        return REFUSALS[type(error)]
    return "ok"


async def guarded_write(guard: aio.Guard, write: Write) -> str:
    version = -1 if write.version is None else write.version
    try:
        if write.kind == "create":
            await guard.create(write.path, write.data, timeout=TIMEOUT)
        elif write.kind == "set":
            await guard.set_data(write.path, write.data, version=version, timeout=TIMEOUT)
        else:
            await guard.delete(write.path, version=version, timeout=TIMEOUT)
    except InvalidArgument as error:
        return next((refusal for refusal in REFUSALS.values() if refusal in str(error)), str(error))
    return "ok"


async def check_value_write(value: aio.Value, model: Model, write: Write) -> None:
    if write.kind == "set":
        await value.set(write.data)
        model.store(write.path, write.data)
    elif write.kind == "create":
        node = model.nodes.get(write.path)
        matches = write.version == (node.version if node else None)
        assert await value.compare_and_set(write.version, write.data) == matches, write
        if matches:
            model.store(write.path, write.data)
    elif (expected := model.apply(write)) == "has children":
        with pytest.raises(InvalidArgument, match=expected):
            await value.delete(write.version)
    else:
        assert await value.delete(write.version) == (expected == "ok"), write


async def check_seed(client: aio.Client, guard: aio.Guard, kazoo: KazooClient, seed: int) -> None:
    root, choice = f"/seed-{seed}", random.Random(seed).choice
    model = Model(root)
    kazoo.create(root)

    def draw() -> Write:
        kind = choice(["create", "create", "set", "delete", "delete"])
        return Write(kind, root + choice(PATHS), choice(DATA), choice([None, None, None, 0, 1]))

    for _ in range(40):
        write = draw()
        value, node = client.value(write.path), model.nodes.get(write.path)
        match choice(["kazoo", "kazoo", "guard", "guard", "value", "read"]):
            case "kazoo":
                assert plain_write(kazoo, write) == model.apply(write, by_zkcoord=False), write
            case "guard":
                writes = [draw() for _ in range(choice([1, 2, 6]))]
                results = await asyncio.gather(*(guarded_write(guard, write) for write in writes))
                assert results == [model.apply(write) for write in writes], writes
            case "value":
                await check_value_write(value, model, write)
            case _:
                assert await value.get() == (Stored(node.data, node.version) if node else None), write.path
                assert await value.children() == model.children(write.path), write.path

    for path, node in model.nodes.items():
        data, stat = kazoo.get(path)
        assert (data, stat.version) == (node.data, node.version), path
        assert sorted(kazoo.get_children(path)) == [MARKER] * node.is_marked + model.children(path), path
        assert kazoo.get_acls(path)[0] == OPEN_ACL_UNSAFE, path


@pytest.fixture
def kazoo(sandbox: Sandbox) -> Iterator[KazooClient]:
    kazoo = KazooClient(sandbox.hosts, timeout=SESSION_TIMEOUT)
    kazoo.start(TIMEOUT)
    yield kazoo
    kazoo.stop()
    kazoo.close()


@pytest.mark.parametrize("first", range(0, 1000 if FULL else 1, SEEDS_PER_TEST))
async def test_ordinary_nodes_behave_as_in_zookeeper(
    sandbox: Sandbox, kazoo: KazooClient, first: int
) -> None:
    async with (
        aio.connect(sandbox.hosts, session_timeout=SESSION_TIMEOUT) as client,
        client.mutex("/lock").acquire(timeout=TIMEOUT) as guard,
    ):
        for seed in range(first, first + SEEDS_PER_TEST):
            await check_seed(client, guard, kazoo, seed)
