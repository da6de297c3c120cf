"""Plays cells of the table of outcomes in Python. ../outcomes.test.mjs describes the commands."""

import os
import sys
import threading
import time

import zkcoord

HOSTS, SESSION_MS = sys.argv[1:]
NAMES = {zkcoord.LockLost: "LOCK_LOST", zkcoord.ClosedError: "CLOSED"}


class Cell:
    def __init__(self, path):
        self.path = path
        self.calls = 0

    def say(self, event):
        os.write(1, f"{self.path} {event}\n".encode())

    def obey(self, command, *words):
        getattr(self, command)(*words)
        self.say(f"did {command}")

    def open(self, recipe, ending, when):
        self.recipe, self.ending, self.when = recipe, ending, when
        self.client = zkcoord.connect(HOSTS, session_timeout=int(SESSION_MS) / 1000)
        self.election = self.client.election(self.path)
        self.shards = self.client.shards(self.path, 1)
        self.job = self.client.once(self.path)

    def raise_loss(self, guard):
        if self.when == "at_once" and self.calls == 1:
            other = self.client.mutex(f"{self.path}-other").acquire()
            other.release()
            other.check()
        guard.lost.wait()
        guard.check()

    def work(self, guard=None):
        self.calls += 1
        self.say("called")
        try:
            self.raise_loss(guard)
        except zkcoord.LockLost as loss:
            time.sleep(0.1)
            self.say("ending")
            if self.ending == "returns" or self.calls > 1:
                return "value"
            if self.ending == "reports_loss":
                raise
            if self.ending == "wraps_loss":
                raise RuntimeError("wrapper") from loss
        raise RuntimeError("failure")

    def report(self, *arguments):
        error = arguments[-1]
        self.say(f"reports {NAMES.get(type(error), error)}")

    def run_recipe(self):
        on_error = self.report if self.recipe.endswith("on_error") else None
        if self.recipe.startswith("election"):
            return self.election.run(self.work, on_error=on_error)
        if self.recipe.startswith("shards"):
            return self.shards.run(lambda _, guard: self.work(guard), on_error=on_error)
        if self.when == "at_once":
            return self.job.run(self.work, timeout=None)
        # `run` passes no guard, so only a block can learn of a loss.
        with self.job.begin() as turn:
            return self.work(turn.guard)

    def run(self):
        try:
            self.say(f"returns {self.run_recipe() or 'nothing'}")
        except Exception as error:
            self.say(f"raises {NAMES.get(type(error), error)}")

    def leave(self):
        (self.shards if self.recipe.startswith("shards") else self.election).leave()

    def close(self):
        self.client.close()


def main():
    cells = {}
    print("ready", flush=True)
    for line in sys.stdin:
        path, *words = line.split()
        threading.Thread(target=cells.setdefault(path, Cell(path)).obey, args=words).start()


if __name__ == "__main__":
    main()
