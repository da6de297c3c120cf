"""A real Prometheus as a child process, on a free port of the loopback address."""

import json
import math
import re
import subprocess
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

# Longer than anything takes on a loaded machine.
TIMEOUT = 90.0
# No proxy of the environment must get the requests.
_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def get(address: str, path: str) -> str:
    with _OPENER.open(f"http://{address}{path}", timeout=TIMEOUT) as response:
        return str(response.read().decode())


def await_equal(read: Callable[[], object], expected: object, what: str) -> None:
    deadline = time.monotonic() + TIMEOUT
    while (found := read()) != expected:
        assert time.monotonic() < deadline, f"{what}: {found} instead of {expected}"
        time.sleep(0.2)


class Prometheus:
    def __init__(self, address: str) -> None:
        self._address = address

    def api(self, call: str, **arguments: str) -> Any:
        return json.loads(get(self._address, f"/api/v1/{call}?{urllib.parse.urlencode(arguments)}"))["data"]

    def values(self, query: str, by: str) -> dict[str, float]:
        """Returns the present result of a query, by one label."""
        series = self.api("query", query=f"sum by ({by}) ({query})")["result"]
        return {each["metric"].get(by, ""): float(each["value"][1]) for each in series}

    def has_data(self, query: str) -> bool:
        """Returns whether a query has a result that can be drawn: a quantile of nothing is NaN."""
        return any(
            math.isfinite(float(each["value"][1])) for each in self.api("query", query=query)["result"]
        )

    def expect(self, query: str, expected: dict[str, float], by: str = "job") -> None:
        """Waits until a query has this result, and prints it."""
        await_equal(lambda: self.values(query, by), expected, query)
        print(f"{query}: {expected}")


@contextmanager
def started(folder: Path, targets: dict[str, str], rules: Path) -> Iterator[Prometheus]:
    """Runs a Prometheus that scrapes each target as a job of that name."""
    settings = {
        "global": {"scrape_interval": "3s", "evaluation_interval": "1s"},
        "rule_files": [str(rules)],
        "scrape_configs": [
            {"job_name": job, "static_configs": [{"targets": [address]}]} for job, address in targets.items()
        ],
    }
    config, log = folder / "prometheus.yml", folder / "prometheus.log"
    config.write_text(json.dumps(settings))
    command = ["prometheus", f"--config.file={config}", f"--storage.tsdb.path={folder}/data"]
    with (
        log.open("w") as output,
        subprocess.Popen([*command, "--web.listen-address=127.0.0.1:0"], stderr=output) as process,
    ):
        try:
            await_equal(
                lambda: "ready to receive" in log.read_text() or process.poll() is not None, True, str(log)
            )
            listening = re.search(r'"Listening on".* address=(\S+)', log.read_text())
            assert listening, log.read_text()
            yield Prometheus(listening[1])
        finally:
            process.kill()
