"""Runs zkcoord, kazoo and Curator through one schedule of faults, and checks their histories. See README.md."""

from __future__ import annotations

import argparse
import random
import shutil
import sys
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from statistics import mode

from checker import Kind, Violation, check_counter, check_locks, check_progress
from cluster import HERE, LIBRARIES, LOCKS, SERVERS, SITES, Cluster
from faults import FAULTS, Step, Target, schedule
from history import History, Observation
from zkcoord_testkit import Kit

# The seconds between two rounds, from the moment at which all servers serve again.
CALM_S = 4
# The seconds that servers or clients get to recover: several times the longest hold and the session timeout.
RECOVERY_S = 120


def run_round(cluster: Cluster, steps: list[Step]) -> None:
    leader = cluster.servers.leader()
    with ExitStack() as faults:
        for step in steps:
            target = Target((leader + step.role) % len(SERVERS), cluster.sites[step.site], step.number)
            print(f"{time.strftime('%T')} {time.monotonic_ns()} leader {leader}: {step}", flush=True)
            fault, _ = FAULTS[step.fault]
            faults.enter_context(fault(cluster, target))
            time.sleep(step.seconds)
    cluster.servers.wait_ready(RECOVERY_S)
    for site in cluster.sites:
        for proxy in site.proxies:
            proxy.clear_frames()


def wait_for_progress(cluster: Cluster) -> dict[str, list[Violation]]:
    """Waits until all clients add and all locks are granted, and returns the exceptions by library."""
    since, deadline = time.monotonic_ns(), time.monotonic() + RECOVERY_S
    while True:
        time.sleep(CALM_S)
        stuck = {name: list(check_progress(cluster.history(name), since, SITES, LOCKS)) for name in LIBRARIES}
        if not any(stuck.values()) or time.monotonic() > deadline:
            return stuck


def run(cluster: Cluster, minutes: float, seed: int) -> tuple[Counter[str], dict[str, list[Violation]]]:
    """Runs the clients under faults, and returns the numbers of faults and the violations of progress."""
    for site in cluster.sites:
        site.start()
    while not all(site.file(name, "history").stat().st_size for site in cluster.sites for name in LIBRARIES):
        for site in cluster.sites:
            site.check()
        time.sleep(0.1)
    faults: Counter[str] = Counter()
    rounds, end = schedule(seed), time.monotonic() + 60 * minutes
    while time.monotonic() < end:
        time.sleep(CALM_S)
        steps = next(rounds)
        run_round(cluster, steps)
        faults.update(step.fault for step in steps)
    stuck = wait_for_progress(cluster)
    for site in cluster.sites:
        site.kill()
    return faults, stuck


def figures(history: History, violations: list[Violation]) -> dict[str, int]:
    outcomes = Counter(add.outcome for add in history.adds())
    kinds = Counter(violation.kind for violation in violations)
    return {
        "locks held": len(history.holds),
        "adds acknowledged": outcomes["acknowledged"],
        "adds that failed": outcomes["failed"],
        "adds with an unknown outcome": outcomes["unknown"],
        "reads": sum(seen.digit is None for each in history.counters.values() for seen in each.observations),
        **{f"violation: {kind.value}": kinds[kind] for kind in Kind},
    }


def print_table(columns: dict[str, dict[str, int]]) -> None:
    print(f"| {'':44} |", *(f"{library:>7} |" for library in columns))
    print(f"| {'-' * 44} |", *("------: |" for _ in columns))
    for row in columns[LIBRARIES[0]]:
        print(f"| {row:44} |", *(f"{column[row]:7,} |" for column in columns.values()))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--seed", type=int, default=random.randrange(1_000_000))
    options = parser.parse_args()
    if not options.minutes > 0:
        parser.error(f"--minutes must be more than 0, not {options.minutes}")
    folder: Path = HERE.parents[2] / f".build/campaign/{options.seed}"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    print(f"make faults MINUTES={options.minutes:g} SEED={options.seed}; histories and logs are in {folder}")

    columns = {}
    with Kit() as kit:
        cluster = Cluster(kit, folder, options.seed)
        try:
            faults, violations = run(cluster, options.minutes, options.seed)
        finally:
            for server in SERVERS:
                (folder / f"server-{server}.log").write_text(cluster.servers.log(server))
        for library, found in violations.items():
            history = cluster.history(library)
            found += check_locks(history, cluster.pauses)
            disagreements = 0
            for name, counter in history.counters.items():
                values, now = cluster.final_values(library, name), time.monotonic_ns()
                found += check_counter(name, counter, Observation(mode(values), now, now))
                if len(set(values)) > 1:
                    disagreements += 1
                    print(f"the servers disagree on /{library}/{name}: {values}")
            lines = [f"{violation.kind.value}: {violation.detail}\n" for violation in found]
            (folder / f"{library}.violations").write_text("".join(lines))
            columns[library] = figures(history, found) | {
                "counters on which the servers disagree": disagreements
            }

    print(f"\n{faults.total()} faults:", ", ".join(f"{name} {faults[name]}" for name in FAULTS), end="\n\n")
    print_table(columns)
    print((folder / "zkcoord.violations").read_text(), end="")
    return 1 if violations["zkcoord"] else 0


if __name__ == "__main__":
    sys.exit(main())
