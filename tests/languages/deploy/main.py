"""A worker with long batches. deploy.test.mjs describes it."""

import os
import signal
import sys
import time

import zkcoord

HOSTS, LOG, SHARDS, BATCH_MS = sys.argv[1:]
log = os.open(LOG, os.O_WRONLY | os.O_APPEND)


def record(event, shard, number):
    os.write(log, f"{event} {os.getpid()} {shard} {number}\n".encode())


def work(shard, guard):
    path = f"/positions/{shard}"
    position = int(client.value(path).get().data)
    while guard.is_held:
        position += 1
        record("begin", shard, position)
        time.sleep(int(BATCH_MS) / 1000)
        record("end", shard, position)
        guard.set_data(path, str(position).encode())


if __name__ == "__main__":
    with zkcoord.connect(HOSTS) as client:
        shards = client.shards("/shards", int(SHARDS))
        signal.signal(signal.SIGTERM, lambda *_: shards.leave())
        print("ready", flush=True)
        shards.run(work)
