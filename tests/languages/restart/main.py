"""A holder in Python that takes one long step. ../restart.test.mjs describes it."""

import logging
import sys

import zkcoord

logging.getLogger("zkcoord").setLevel(logging.ERROR)  # warnings about the outage are expected
hosts, path, *checks = sys.argv[1:]
with zkcoord.connect(hosts) as client, client.mutex(path) as guard:
    if checks:
        guard.check()
    print("locked", flush=True)
    sys.stdin.read()
    if checks:
        guard.check()
