"""Prints how many of 40 holders lose their locks when one of three stock servers fails (docs/performance.md).

.ci/build.sh && PYTHONPATH=tests/kit/python .build/venv/bin/python tests/verification/campaign/lost_locks.py
"""

import logging
import socket
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import chain, product

import zkcoord
from zkcoord_testkit import Kit, ZooKeeper

HOLDERS = 40
SESSION_TIMEOUTS = (10, 30)
ROUND_TRIP = 0.3
# Longer than the longest lease.
OBSERVATION = 20


def restart_all(servers: ZooKeeper) -> None:
    """Restarts each server when the previous one is back."""
    for node in range(3):
        servers.kill(node)
        servers.start_node(node)
        servers.wait_ready()
        time.sleep(5)


def kill_leader(servers: ZooKeeper) -> None:
    """Kills the leader, and starts it again much later."""
    servers.kill(leader := servers.leader())
    time.sleep(OBSERVATION)
    servers.start_node(leader)


def pause_leader(servers: ZooKeeper, seconds: float) -> None:
    """Stops the leader's process, whose sockets stay open."""
    servers.pause(leader := servers.leader())
    time.sleep(seconds)
    servers.resume(leader)


FAULTS: dict[str, Callable[[ZooKeeper], None]] = {
    "rolling restart": restart_all,
    "leader killed": kill_leader,
    "leader paused for 3 s": lambda servers: pause_leader(servers, 3),
    "leader silent": lambda servers: pause_leader(servers, OBSERVATION),
}


def hold(hosts: str, session_timeout: int) -> tuple[zkcoord.Client, zkcoord.Guard]:
    """Connects a client, which acquires a lock of its own and listens for its loss."""
    client = zkcoord.connect(hosts, session_timeout=session_timeout, connect_timeout=60)
    guard = client.mutex(f"/{uuid.uuid4()}").acquire(timeout=60)
    guard.on_lost(lambda: None)
    return client, guard


def main() -> None:
    """Prints the lost locks at both session timeouts, for each network and fault."""
    logging.disable()
    with (
        Kit() as kit,
        kit.zookeeper(
            nodes=3,
            tick_ms=2000,
            # The holders stand for many machines, so the limit of connections from one address is off.
            properties={"initLimit": "10", "syncLimit": "5", "maxClientCnxns": "0"},
            java_options=["-Dzookeeper.forceSync=no"],
        ) as servers,
        socket.create_server(("127.0.0.1", 0), backlog=4096) as silent,
        ThreadPoolExecutor(HOLDERS) as pool,
    ):
        distant = [kit.proxy(servers.host(node)) for node in range(3)]
        for proxy in distant:
            proxy.delay(ROUND_TRIP / 2)
        networks = {
            "nearby": servers.hosts,
            "silent address": f"{servers.hosts},127.0.0.1:{silent.getsockname()[1]}",
            "distant": ",".join(proxy.address for proxy in distant),
        }
        for (network, hosts), (name, fault) in product(networks.items(), FAULTS.items()):
            servers.wait_ready()
            groups = [list(pool.map(hold, [hosts] * HOLDERS, [it] * HOLDERS)) for it in SESSION_TIMEOUTS]
            time.sleep(5)
            fault(servers)
            # A lock that is still held after a new write has survived.
            list(pool.map(lambda it: it[0].value("/none").get(timeout=60), chain(*groups)))
            time.sleep(3)
            lost = [sum(not guard.is_held for _, guard in group) for group in groups]
            print(f"{network}, {name}: {lost}", flush=True)
            list(pool.map(zkcoord.Client.close, [client for group in groups for client, _ in group]))


if __name__ == "__main__":
    main()
