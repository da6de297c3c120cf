"""The real ZooKeeper of ``zkcoord dev``, whose fencing tokens keep growing across restarts."""

from __future__ import annotations

import struct
import time
import zlib

from zkcoord.testing import ZooKeeper


class DevZooKeeper(ZooKeeper):
    """A server whose zxids start at the current time in microseconds, like those of the in-memory server."""

    def _configure(self, settings: dict[str, str], properties: dict[str, str]) -> None:
        super()._configure(settings, properties)
        # ZooKeeper continues from the zxid in the name of its latest snapshot.
        folder = self._folder / "0.data" / "version-2"
        folder.mkdir()
        (folder / f"snapshot.{time.time_ns() // 1000:x}").write_bytes(_empty_snapshot())


def _empty_snapshot() -> bytes:
    """Returns a snapshot with only ZooKeeper's own nodes."""
    # Magic number, format version, database id, number of sessions, number of ACLs.
    content = struct.pack(">4siqii", b"ZKSN", 2, -1, 0, 0)
    for path in b"", b"/zookeeper", b"/zookeeper/config", b"/zookeeper/quota":
        # Empty data, the open ACL, and a stat of zeros.
        content += _string(path) + struct.pack(">iq60x", 0, -1)
    end = _string(b"/")
    return content + end + struct.pack(">q", zlib.adler32(content + end)) + end


def _string(text: bytes) -> bytes:
    return struct.pack(">i", len(text)) + text
