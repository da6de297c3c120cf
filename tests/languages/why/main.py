"""A member of a ring in Python. ../why.test.mjs describes it."""

import sys

import zkcoord

hosts, first, second = sys.argv[1:]
client = zkcoord.connect(hosts)
with client.mutex(first):  # here
    print("held", flush=True)
    input()
    client.mutex(second).acquire()
