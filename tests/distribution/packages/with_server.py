"""Runs a command beside the in-memory server of the installed package, where the test kit does not run.

python with_server.py COMMAND...    with the server's address in ZKCOORD_HOSTS
"""

import os
import subprocess
import sys

from zkcoord.testing import MemoryServer

# The tick of a typical server, so that a slow machine keeps its sessions.
with MemoryServer(tick_time=2) as server:
    status = subprocess.call(sys.argv[1:], env={**os.environ, "ZKCOORD_HOSTS": server.hosts})
sys.exit(status)
