"""The faults, and their seeded schedule."""

from __future__ import annotations

import random
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass

from checker import Pause
from cluster import Cluster, Site


@dataclass(frozen=True)
class Target:
    """A fault uses the server, the site or the link between them, and the number for further choices."""

    server: int
    site: Site
    number: int


# A fault lasts as long as its `with` block.
Fault = Callable[[Cluster, Target], AbstractContextManager[None]]


@contextmanager
def kill_server(cluster: Cluster, target: Target) -> Iterator[None]:
    cluster.servers.kill(target.server)
    yield
    cluster.servers.start_node(target.server)


@contextmanager
def pause_server(cluster: Cluster, target: Target) -> Iterator[None]:
    cluster.servers.pause(target.server)
    yield
    cluster.servers.resume(target.server)


@contextmanager
def partition_server(cluster: Cluster, target: Target) -> Iterator[None]:
    ways = ("silent", "reset_at_learner", "reset_at_leader", "reset_at_both")
    cluster.servers.partition(target.server, ways[target.number % len(ways)])
    yield
    cluster.servers.heal()


@contextmanager
def partition_site(_: Cluster, target: Target) -> Iterator[None]:
    """Cuts a site off from all servers or from one: silently, in one direction only, or with closed connections."""
    choices = random.Random(target.number)
    proxies = choices.choice([target.site.proxies, target.site.proxies, [target.site.proxies[target.server]]])
    way = choices.choice(["stall", "hold_requests", "hold_replies", "refuse"])
    for proxy in proxies:
        getattr(proxy, way)(True)
    yield
    for proxy in proxies:
        getattr(proxy, way)(False)


@contextmanager
def break_connections(_: Cluster, target: Target) -> Iterator[None]:
    """Closes a site's connection in the place of one response in 50."""
    for server, proxy in enumerate(target.site.proxies):
        proxy.swallow_replies_at_random("any", 0.02, target.number + server)
    yield
    for proxy in target.site.proxies:
        proxy.clear_rules()


@contextmanager
def pause_site(cluster: Cluster, target: Target) -> Iterator[None]:
    start = time.monotonic_ns()
    target.site.signal(signal.SIGSTOP)
    yield
    target.site.signal(signal.SIGCONT)
    cluster.pauses.append(Pause(target.site.number, start, time.monotonic_ns()))


@contextmanager
def kill_site(_: Cluster, target: Target) -> Iterator[None]:
    target.site.kill()
    yield
    target.site.start()


# The faults by name, each with its weight.
FAULTS: dict[str, tuple[Fault, int]] = {
    "server killed": (kill_server, 3),
    "server paused": (pause_server, 3),
    "server partitioned": (partition_server, 4),
    "clients partitioned": (partition_site, 4),
    "connections broken": (break_connections, 2),
    "clients paused": (pause_site, 2),
    "clients killed": (kill_site, 1),
}


@dataclass(frozen=True)
class Step:
    """A fault, and the seconds until the next step of its round or the end of the round."""

    fault: str
    # 0 is the server that leads at the start of the round, and 1 and 2 are those after it.
    role: int
    site: int
    number: int
    seconds: float


def schedule(seed: int) -> Iterator[list[Step]]:
    """Yields rounds of one fault, or of two at different servers and sites. The faults of a round end together."""
    choices = random.Random(seed)
    while True:
        names = choices.choices(
            list(FAULTS), [weight for _, weight in FAULTS.values()], k=choices.randint(1, 2)
        )
        roles = choices.choice([(0, 1), (0, 2), (1, 0), (2, 1)])
        sites = choices.sample(range(3), 2)
        # Half of the rounds end well within the session timeout, and the others near it or later.
        seconds = choices.uniform(*choices.choice([(0.5, 6), (8, 22)]))
        lengths = [seconds] if len(names) == 1 else [choices.uniform(0, 3), seconds]
        yield [
            Step(name, role, site, choices.getrandbits(32), round(length, 1))
            for name, role, site, length in zip(names, roles, sites, lengths, strict=False)
        ]
