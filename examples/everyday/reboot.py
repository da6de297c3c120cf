"""Lets one host of a rack be down at a time. See docs/everyday.md.

python reboot.py before rack-7 && systemctl reboot
python reboot.py after rack-7     # at each boot, once the host is healthy
"""

import os
import socket
import sys
import time

import zkcoord


def replace(rack: zkcoord.Value, old: bytes, new: bytes) -> bool:
    """Stores ``new`` in place of ``old``. Returns whether the rack has ``new`` then."""
    stored = rack.get()
    version, data = (stored.version, stored.data) if stored else (None, b"")
    return data == new or (data == old and rack.compare_and_set(version, new))


def before_reboot(rack: zkcoord.Value, host: bytes) -> None:
    """Waits until no other host of the rack is down, and marks this one as down."""
    while not replace(rack, b"", host):
        time.sleep(1)


def after_boot(rack: zkcoord.Value, host: bytes) -> None:
    """Clears the mark, if it is this host's."""
    replace(rack, host, b"")


if __name__ == "__main__":
    step, name = sys.argv[1:]
    with zkcoord.connect(os.environ.get("ZKCOORD_HOSTS", "localhost:2181")) as client:
        rack = client.value(zkcoord.key_path("/reboots", name))
        {"before": before_reboot, "after": after_boot}[step](rack, socket.gethostname().encode())
