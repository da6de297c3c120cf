"""A real Prometheus scrapes programs in Python, Node and C, and ``zkcoord metrics``, through a load and an outage.

Each program gets a connect string, and prints the port of its metrics. Then it reads commands, and answers each with
``done``:

    work N    acquires /work N times, and adds 1 to /runs each time
    try       tries /taken, which the test holds
    hold      acquires a lock of its own below /held
    lose      waits until that lock is lost
    others    only in Python: uses the other recipes that the dashboard shows
"""

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest
import zkcoord
from prometheus import Prometheus, await_equal, get, started
from zkcoord_testkit import Kit, Proxy

HERE = Path(__file__).parent
CONTRIB = HERE.parents[2] / "contrib"
# The acquires of each program, before the outage and again after it.
ROUNDS = {"python": 50, "node": 70, "c": 90}
EACH, NONE = dict.fromkeys(ROUNDS, 1.0), dict.fromkeys(ROUNDS, 0.0)
FIRING = 'ALERTS{alertname="ZkcoordLockLost", alertstate="firing", name="held"}'


@dataclass
class Site:
    """The programs and the exporter reach the server through the proxy, and the test's own client directly."""

    client: zkcoord.Client
    proxy: Proxy
    programs: dict[str, "subprocess.Popen[str]"]
    targets: dict[str, str]
    prometheus: Prometheus

    def run(self, **commands: str) -> None:
        """Lets the programs run their commands at the same time."""
        for language, command in commands.items():
            print(command, file=self.programs[language].stdin, flush=True)
        for language, command in commands.items():
            assert first_line(self.programs[language]) == "done", f"{language}: {command}"

    def run_all(self, command: str) -> None:
        self.run(**{language: command.format(rounds=rounds) for language, rounds in ROUNDS.items()})


def first_line(process: "subprocess.Popen[str]") -> str:
    assert process.stdout
    return process.stdout.readline().strip()


def start_in(stack: ExitStack, *command: str | Path) -> "subprocess.Popen[str]":
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.enter_context(process)
    stack.callback(process.kill)
    return process


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with ExitStack() as stack:
        start = partial(start_in, stack)
        kit = stack.enter_context(Kit())
        zookeeper = stack.enter_context(kit.zookeeper())
        proxy = stack.enter_context(kit.proxy(zookeeper.hosts))
        client = stack.enter_context(zkcoord.connect(f"{zookeeper.hosts}/site", session_timeout=20))
        hosts = f"{proxy.address}/site"
        programs = {
            "python": start(sys.executable, HERE / "program.py", hosts),
            "node": start("node", HERE / "program.mjs", hosts),
            "c": start(os.environ["PROGRAM_C"], hosts),
        }
        targets = {language: f"127.0.0.1:{int(first_line(each))}" for language, each in programs.items()}
        exporter = start("zkcoord", "metrics", "--hosts", hosts, "--port", "0", "--timeout", "2", "/")
        targets["exporter"] = first_line(exporter).split("/")[2]
        prometheus = stack.enter_context(started(tmp_path, targets, CONTRIB / "prometheus/alerts.yml"))
        yield Site(client, proxy, programs, targets, prometheus)


def test_prometheus_sees_what_has_happened(site: Site) -> None:
    site.prometheus.expect("up", {**EACH, "exporter": 1})
    with ThreadPoolExecutor() as pool, site.client.mutex("/taken"), site.client.group("/web").join("a"):
        pool.submit(lambda: site.client.mutex("/taken").acquire().release())
        load(site)
        outage(site)
        site.run_all("work {rounds}")
        check_counts(site)
        check_other_recipes(site)
        check_dashboard(site.prometheus)
        check_formats(site)


def test_a_night_that_its_time_limit_has_stopped_raises_an_alert(tmp_path: Path) -> None:
    # Fire after seconds instead of minutes. alerts.test.yml checks the real delays.
    rules = tmp_path / "alerts.yml"
    rules.write_text(re.sub(r"(for: \d+)m", r"\1s", (CONTRIB / "prometheus/alerts.yml").read_text()))
    with Kit() as kit, kit.zookeeper() as zookeeper, ExitStack() as stack:
        once = ["zkcoord", "once", "--hosts", zookeeper.hosts, "--attempts=3", "--timeout=60", "/export"]
        subprocess.run([*once, "--key=monday", "--", "true"], check=True)
        hanging = start_in(stack, *once, "--key=tuesday", "--", "sh", "-c", "echo began; exec sleep 600")
        assert first_line(hanging) == "began"
        exporter = start_in(stack, "zkcoord", "metrics", "--hosts", zookeeper.hosts, "--port", "0", "/")
        targets = {"exporter": first_line(exporter).split("/")[2]}
        expect = partial(stack.enter_context(started(tmp_path, targets, rules)).expect, by="path")
        firing = 'ALERTS{alertname="ZkcoordJobOverdue", alertstate="firing"}'

        expect('zkcoord_object_overdue{path=~".*tuesday"}', {"/export/key=tuesday": 0})
        hanging.terminate()
        expect(firing, {"/export/key=tuesday": 1})
        subprocess.run([*once, "--key=tuesday", "--", "true"], check=True)
        expect(firing, {})


def load(site: Site) -> None:
    for command in ("work {rounds}", "try", "hold"):
        site.run_all(command)
    expect = site.prometheus.expect
    expect('zkcoord_lock_held{name="held"}', EACH)
    held = {f"/held/{language}": 1.0 for language in ROUNDS}
    expect('zkcoord_object_holders{path=~"/held/.*"}', held, by="path")
    expect('zkcoord_object_waiters{path="/taken"}', {"exporter": 1})
    expect(FIRING, {})


def outage(site: Site) -> None:
    """Cuts the connections until the locks are lost and the sessions have expired."""
    expect = site.prometheus.expect
    site.proxy.refuse()
    site.proxy.cut()
    site.run_all("lose")
    expect("zkcoord_up", {"exporter": 0})
    expect("zkcoord_object_holders", {})
    expect(FIRING, EACH)
    await_equal(lambda: site.client.inspect_all("/held", recursive=True), [], "the locks of the programs")
    site.proxy.refuse(False)
    expect('zkcoord_session_state{state="connected"}', EACH)
    expect("zkcoord_up", {"exporter": 1})


def check_counts(site: Site) -> None:
    expect = site.prometheus.expect
    worked = {language: 2.0 * rounds for language, rounds in ROUNDS.items()}
    expect('zkcoord_lock_acquire_duration_seconds_count{name="work", result="acquired"}', worked)
    expect('zkcoord_lock_hold_duration_seconds_count{name="work", end="released"}', worked)
    expect('zkcoord_counters_changes_total{name="runs", result="ok"}', worked)
    expect('zkcoord_object_value{path="/runs"}', {"exporter": sum(worked.values())})
    expect('zkcoord_lock_acquire_duration_seconds_count{result="busy"}', EACH)
    expect('zkcoord_lock_acquire_duration_seconds_count{result!~"acquired|busy"}', NONE)
    expect('zkcoord_lock_hold_duration_seconds_count{end="lost"}', EACH)
    expect("zkcoord_lock_losses_total", EACH)
    expect("zkcoord_session_expirations_total", EACH)
    expect("zkcoord_lock_held", NONE)
    expect("zkcoord_lock_waiting", NONE)


def check_other_recipes(site: Site) -> None:
    expect = site.prometheus.expect
    site.run(python="others")
    expect('zkcoord_limit_decisions_total{name="api"} > 0', {"allowed": 2, "denied": 1}, by="result")
    expect('zkcoord_job_runs_total{name="report"} > 0', {"succeeded": 1, "skipped": 1}, by="result")
    expect("zkcoord_election_leader > 0", {"billing": 1}, by="name")
    expect('zkcoord_object_holders{kind="election"}', {"/leader": 1}, by="path")
    expect("zkcoord_object_members", {"/web": 1, "/parts": 1}, by="path")
    expect("zkcoord_shards_owned > 0", {"orders": 4}, by="name")
    expect("zkcoord_object_overdue", {"/job": 0}, by="path")


def check_dashboard(prometheus: Prometheus) -> None:
    dashboard = json.loads((CONTRIB / "grafana/zkcoord.json").read_text())
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    assert queries
    for query in queries:
        # The values that Grafana gives its variables for "All".
        asked = query.replace("$job", ".*").replace("$name", ".*").replace("$__rate_interval", "10m")
        await_equal(partial(prometheus.has_data, asked), True, query)
    print(f"all {len(queries)} queries of the dashboard return data")


def check_formats(site: Site) -> None:
    for job, address in site.targets.items():
        text = get(address, "/metrics")
        ran = subprocess.run(["promtool", "check", "metrics"], input=text, text=True, capture_output=True)
        assert ran.returncode == 0, f"{job}: {ran.stdout}{ran.stderr}"
    rules = [rule for group in site.prometheus.api("rules")["groups"] for rule in group["rules"]]
    assert {rule["health"] for rule in rules} == {"ok"}
    print("series:", site.prometheus.values("scrape_samples_scraped", "job"))
