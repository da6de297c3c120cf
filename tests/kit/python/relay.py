"""Runs a command that reaches the test kit over loopback, because Wine passes no pipes to programs of Linux.

python3 tests/kit/python/relay.py COMMAND...
"""

import os
import secrets
import socket
import socketserver
import subprocess
import sys
import threading

from zkcoord_testkit import find_program

# The kit starts programs, so other users of the machine must not reach it.
TOKEN = secrets.token_hex()


class Handler(socketserver.StreamRequestHandler):
    """Gives each connection a kit of its own, which ends with it."""

    disable_nagle_algorithm = True

    def handle(self) -> None:
        if secrets.compare_digest(self.connection.recv(len(TOKEN), socket.MSG_WAITALL), TOKEN.encode()):
            subprocess.run([find_program()], stdin=self.connection, stdout=self.connection)


with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    os.environ["ZKCOORD_TESTKIT_RELAY"] = f"{server.server_address[1]} {TOKEN}"
    sys.exit(subprocess.call(sys.argv[1:]))
