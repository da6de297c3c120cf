"""Lists the nodes that store.cpp leaves on the empty server at ZKCOORD_HOSTS.

    stored.py PROGRAM            prints them as a fixture
    stored.py PROGRAM FIXTURE    fails if a node has another layout than in the fixture, but the same version

A fixture begins with the time in seconds since 1970. Each other line is a node: its lifetime, its path, and its data in
percent-encoding.
"""

import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote, unquote_to_bytes

from kazoo.client import KazooClient

# The beginning of each format that names its version. A record of misses has only a byte for it.
VERSION = re.compile(
    rb"zkcoord (?:rate limiter|shards) \d+|(?:once|runs|control|retries|success) \d+|zk[sw].|[\x01-\x1f]|",
    re.DOTALL,
)
# The parts of names and texts that differ from run to run: uuids, hashes and numbers.
VARYING = re.compile(r"[0-9a-f]{8}(-?[0-9a-f]{4}){4}[0-9a-f]{8}|\d+")


def walk(client: KazooClient, path: str) -> Iterator[str]:
    """Returns the lines of the node at ``path`` and of all below it."""
    data, stat = client.get(path)
    lifetime = "ephemeral" if stat.ephemeralOwner else "persistent"
    # Editors remove a space at the end of a line.
    encoded = re.sub(" $", "%20", quote(data or b"", safe=" *+,:"))
    yield f"{lifetime} {path} {encoded}".rstrip()
    for child in sorted(client.get_children(path)):
        yield from walk(client, f"{path}/{child}")


def capture(program: str) -> list[str]:
    """Runs the program, and returns the lines of all nodes while it holds its locks."""
    with subprocess.Popen([program], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        if not process.stdout or process.stdout.readline() != b"stored\n":
            sys.exit(f"{program} has failed")
        client = KazooClient(os.environ["ZKCOORD_HOSTS"])
        client.start()
        names = sorted(set(client.get_children("/")) - {"zookeeper"})
        lines = [line for name in names for line in walk(client, f"/{name}")]
        client.stop()
    return lines


def layouts(lines: list[str]) -> dict[tuple[str, bytes], str]:
    """Returns the layouts of the nodes by their names and versions. Of binary data, only the length is compared."""
    found = {}
    for line in lines:
        lifetime, path, encoded = f"{line} ".split(" ", 2)
        data = unquote_to_bytes(encoded.rstrip())
        is_text = re.fullmatch(rb"[\n -~]+", data)
        layout = VARYING.sub("#", data.decode()) if is_text else f"{len(data)} bytes"
        version = VERSION.match(data)
        found[VARYING.sub("#", path), version[0] if version else b""] = f"{lifetime}, {layout!r}"
    return found


def compare(lines: list[str], fixture: Path) -> None:
    """Exits with the nodes whose layout has changed under the same version, if there are any."""
    ours, released = layouts(lines), layouts(fixture.read_text().splitlines()[1:])
    # A semaphore stores no number of permits, as in the first release. All later ones accept that.
    released.pop(("/semaphore", b""))
    changed = [
        f"{path} was {layout} and is {ours[path, version]}: a changed format needs a new version"
        for (path, version), layout in released.items()
        if ours.get((path, version), layout) != layout
    ]
    if changed:
        sys.exit("\n".join(changed))


if __name__ == "__main__":
    nodes = capture(sys.argv[1])
    if len(sys.argv) > 2:
        compare(nodes, Path(sys.argv[2]))
    else:
        print(int(time.time()), *nodes, sep="\n")
