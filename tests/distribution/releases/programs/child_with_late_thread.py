"""A child of multiprocessing closes one client, and returns while a thread still needs another.

That thread must be able to take a lock and count, and the child must keep its exit code.
"""

import multiprocessing
import os
import sys
import threading
import uuid

import zkcoord

HOSTS = os.environ["ZKCOORD_HOSTS"]


def finish(client: zkcoord.Client, root: str) -> None:
    threading.main_thread().join()
    with client, client.mutex(f"{root}/lock"):
        client.counter(f"{root}/finished").add(1)


def child(root: str) -> None:
    with zkcoord.connect(HOSTS) as client, client.mutex(f"{root}/lock"):
        pass
    threading.Thread(target=finish, args=[zkcoord.connect(HOSTS), root]).start()
    sys.exit(7)


if __name__ == "__main__":
    root, methods = f"/late-thread-{uuid.uuid4()}", multiprocessing.get_all_start_methods()
    children = [multiprocessing.get_context(method).Process(target=child, args=[root]) for method in methods]
    for process in children:
        process.start()
    for process in children:
        process.join()
        assert process.exitcode == 7, process.exitcode
    with zkcoord.connect(HOSTS) as client:
        assert client.counter(f"{root}/finished").get() == len(children)
