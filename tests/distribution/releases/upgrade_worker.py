"""A worker of upgrade_mixed.py, which uses every recipe until SIGTERM. It runs on the release and on this build.

Prints a line of JSON for each piece of work: the recipe, a key, its start and end by the monotonic clock, and a result.
"""

import json
import os
import random
import signal
import sys
import threading
import time
import traceback
from contextlib import contextmanager

import zkcoord

TIMEOUT = 60
client = zkcoord.connect(sys.argv[1], session_timeout=30)
stopping = threading.Event()
election, shards = client.election("/leader"), client.shards("/shards", 6)
job = client.once("/served", schedule="* * * * * *")
striped = client.striped_counter("/striped")
ids = client.counter("/ids").block(7)


def report(recipe, key=None, result=None, began=None):
    ended = time.monotonic()
    os.write(1, f"{json.dumps([recipe, key, began or ended, ended, result])}\n".encode())


@contextmanager
def span(recipe, keys, token=None):
    began = time.monotonic()
    yield
    for key in keys:
        report(recipe, key, token, began)


def hold(recipe, lock, *keys):
    with lock.acquire(timeout=TIMEOUT) as guard, span(recipe, keys, guard.token):
        time.sleep(0.005)


def hold_several():
    paths = random.sample([f"/accounts/{number}" for number in range(4)], 2)
    hold("multi_mutex", client.multi_mutex(paths), *paths)


def update_value():
    value = client.value("/value")
    stored = value.get()
    version, number = (stored.version, int(stored.data) + 1) if stored else (None, 1)
    if value.compare_and_set(version, str(number).encode()):
        report("value", result=number)


def add_striped():
    striped.add(1)
    report("striped")


def take_permit():
    began = time.monotonic()
    if client.rate_limiter("/limit", permits=20, per=1).try_acquire(timeout=TIMEOUT):
        report("limiter", began=began)


def look_up():
    users = client.miss_guard("/users")
    assert users.load("known", str.upper, timeout=TIMEOUT) == "KNOWN"
    assert users.load("unknown", lambda _: None, timeout=TIMEOUT) is None
    report("miss_guard")


def run_keyed():
    key = str(int(time.monotonic() * 4))
    client.once("/keyed", key=key).run(lambda: report("keyed_job", key), timeout=TIMEOUT)


def run_served(_):
    report("served_job", client.value("/served/record").get().data.split()[4].decode())


def work(recipe, key, guard):
    while guard.is_held:
        with span(recipe, [key], guard.token):
            time.sleep(0.1)


def repeat(step):
    while not stopping.wait(random.expovariate(10)):
        step()


def fail(error):
    traceback.print_exception(error)
    os._exit(1)


STEPS = [
    lambda: hold("mutex", client.mutex("/mutex"), "/mutex"),
    lambda: hold("reentrant", client.reentrant_mutex("/mutex"), "/mutex"),
    lambda: hold("read", client.rw_lock("/rw").read, "/rw"),
    lambda: hold("write", client.rw_lock("/rw").write, "/rw"),
    lambda: hold("semaphore", client.semaphore("/semaphore", 2), "/semaphore"),
    lambda: hold("semaphore", client.semaphore("/semaphore", 2), "/semaphore"),
    hold_several,
    lambda: report("counter", result=client.counter("/counter").increment()),
    lambda: report("ids", result=next(ids)),
    lambda: report("window", result=client.window_counter("/window", window=3600).add()),
    add_striped,
    update_value,
    take_permit,
    look_up,
    run_keyed,
]
LOOPS = [
    lambda: election.run(lambda guard: work("leader", "/leader", guard), on_error=fail),
    lambda: shards.run(
        lambda shard, guard: work("shard", shard, guard), on_error=lambda _, error: fail(error)
    ),
    lambda: job.serve(run_served, on_error=fail),
]

threading.excepthook = lambda raised: fail(raised.exc_value)
# The handler sets no Event, which would deadlock if it had interrupted that Event's `wait`.
signals = []
signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
threads = [threading.Thread(target=repeat, args=[step]) for step in STEPS]
threads += [threading.Thread(target=loop) for loop in LOOPS]
with client, client.group("/workers").join(str(os.getpid()), zkcoord.__version__.encode()):
    for thread in threads:
        thread.start()
    while not signals:
        time.sleep(0.01)
    stopping.set()
    for loop in (election, shards, job):
        loop.leave()
    for thread in threads:
        thread.join()
    striped.flush()
