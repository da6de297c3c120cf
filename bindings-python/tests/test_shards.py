import contextvars
import threading

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Sandbox, eventually
from zkcoord import Client, Guard


class Work:
    """A function that records its shards, and returns when it has lost one."""

    def __init__(self) -> None:
        self.threads: dict[int, threading.Thread] = {}

    def __call__(self, shard: int, guard: Guard) -> None:
        self.threads[shard] = threading.current_thread()
        assert guard.lost.wait(2 * TIMEOUT)
        del self.threads[shard]
        if shard % 2:
            guard.check()  # raises, which counts as a return


def test_workers_share_the_shards_until_they_leave(sandbox: Sandbox, client: Client) -> None:
    first, second = (
        client.shards("/shards", 4, identity="a"),
        sandbox.client().shards("/shards", 4, identity="b"),
    )
    mine, theirs = Work(), Work()
    running = Background(lambda: first.run(mine))
    assert eventually(lambda: len(set(mine.threads.copy().values())) == 4)
    joined = Background(lambda: second.run(theirs))
    assert eventually(lambda: len(theirs.threads) == 2)
    owners = {shard: owner.identity for shard, owner in first.owners().items()}
    assert owners == dict.fromkeys(mine.threads, "a") | dict.fromkeys(theirs.threads, "b")
    with pytest.raises(zkcoord.InvalidArgument, match="the live workers of /shards have 4 shards"):
        client.shards("/shards", count=5).run(Work())
    first.leave()
    running.finish()
    assert not mine.threads
    assert eventually(lambda: len(theirs.threads) == 4)
    second.leave()
    joined.finish()


def test_a_function_that_fails_ends_the_run_and_others_take_over(sandbox: Sandbox, client: Client) -> None:
    other, work = sandbox.client().shards("/shards", 4), Work()
    running = Background(lambda: other.run(work))
    assert eventually(lambda: len(work.threads) == 4)
    reason = contextvars.ContextVar[str]("reason")
    reason.set("of the caller")

    def fail(shard: int, guard: Guard) -> None:
        raise LookupError(reason.get())

    with pytest.raises(LookupError, match="of the caller"):
        client.shards("/shards", 4).run(fail)
    assert eventually(lambda: len(work.threads) == 4)
    other.leave()
    running.finish()


def test_a_function_that_returns_is_called_again(client: Client) -> None:
    shards, tokens = client.shards("/shards", 1), list[int]()

    def work(shard: int, guard: Guard) -> None:
        tokens.append(guard.token)
        if len(tokens) == 2:
            shards.leave()

    shards.run(work)
    assert tokens[0] < tokens[1]


def test_bad_arguments_are_refused(client: Client) -> None:
    async def awaited(shard: int, guard: Guard) -> None: ...

    with pytest.raises(zkcoord.InvalidArgument, match=r"count .* must be from 1 to 65536"):
        client.shards("/shards", 0)
    with pytest.raises(zkcoord.InvalidArgument, match="must not be async"):
        client.shards("/shards", 1).run(awaited)
    with pytest.raises(zkcoord.InvalidArgument, match="returned an awaitable"):
        client.shards("/shards", 1).run(lambda shard, guard: awaited(shard, guard))
