"""A holder in Python that never looks at its guard. ../README.md describes it."""

import sys

import zkcoord

with zkcoord.connect(sys.argv[1]) as client, client.mutex(sys.argv[2]):
    print("locked", flush=True)
    sys.stdin.read()
