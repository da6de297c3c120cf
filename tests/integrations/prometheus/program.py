"""A program in Python that Prometheus scrapes. test_prometheus.py describes its commands."""

import sys
import threading
from typing import Any

import prometheus_client
import zkcoord
import zkcoord.prometheus


def keep(*arguments: Any) -> None:
    """Keeps a leadership or a shard, whose guard is the last argument."""
    arguments[-1].lost.wait()


def main() -> None:
    with zkcoord.connect(sys.argv[1], session_timeout=20) as client:
        work, taken = client.mutex("/work", name="work"), client.mutex("/taken", name="taken")
        held, runs = client.mutex("/held/python", name="held"), client.counter("/runs", name="runs")
        limiter = client.rate_limiter("/limit", permits=2, per=3600, name="api")
        job = client.once("/job", every=86400, name="report")
        election = client.election("/leader", name="billing")
        shards = client.shards("/parts", count=4, name="orders")
        zkcoord.prometheus.register(client)
        server, _ = prometheus_client.start_http_server(0, addr="127.0.0.1")
        print(server.server_port, flush=True)
        for line in sys.stdin:
            match line.split():
                case ["work", times]:
                    for _ in range(int(times)):
                        with work:
                            runs.add(1)
                case ["try"]:
                    assert taken.try_acquire() is None
                case ["hold"]:
                    guard = held.acquire()
                case ["lose"]:
                    guard.lost.wait()
                case ["others"]:
                    assert [limiter.try_acquire() for _ in range(3)] == [True, True, False]
                    assert [job.run(lambda: "ran") for _ in range(2)] == ["ran", None]
                    for run in (election.run, shards.run):
                        threading.Thread(target=run, args=[keep], daemon=True).start()
            print("done", flush=True)


if __name__ == "__main__":
    main()
