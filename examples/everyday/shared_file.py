"""Removes a shared file when its last user has gone. See docs/everyday.md."""

import os
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import zkcoord


@contextmanager
def using(lock: zkcoord.RwLock, file: Path) -> Iterator[None]:
    """Keeps the file for the duration of the block."""
    with lock.read.acquire(timeout=30):
        if not file.exists():
            download(file)
        yield
    remove_if_unused(lock, file)


def remove_if_unused(lock: zkcoord.RwLock, file: Path) -> None:
    """Removes the file, unless it has a user."""
    if guard := lock.write.try_acquire():
        with guard:
            file.unlink(missing_ok=True)


def download(file: Path) -> None:
    """Creates the file by a rename, because several users may do this at once."""
    partial = file.with_name(uuid.uuid4().hex)
    partial.write_text("weights")
    partial.replace(file)


if __name__ == "__main__":
    hosts = os.environ.get("ZKCOORD_HOSTS", "localhost:2181")
    with zkcoord.connect(hosts) as client, tempfile.TemporaryDirectory() as folder:
        model = Path(folder, "model")
        with using(client.rw_lock(zkcoord.key_path("/files", model.name)), model):
            print("in use:", model.read_text())
        print("still there:", model.exists())
