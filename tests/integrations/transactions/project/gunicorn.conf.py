"""Notes which worker has the latest request, so that a test can time it out."""

import os
from pathlib import Path


def pre_request(_worker: object, _request: object) -> None:
    Path("worker.pid").write_text(str(os.getpid()))
