"""Puts the faults of mutants.toml into a copy of the core, and lets the simulator search for each.

python3 tests/verification/simulation/mutants.py [SECONDS [NAME]...]    gives each search so long; 600 by default
"""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
COPY = ROOT / ".build/mutants"
# Apart from that of `make simulate`, or cargo would take the build of the copy for that of the real sources.
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve() / "mutants"
SWITCH = """
fn is_mutant(name: &str) -> bool {
    static CHOSEN: std::sync::OnceLock<String> = std::sync::OnceLock::new();
    CHOSEN.get_or_init(|| std::env::var("ZKCOORD_MUTANT").unwrap_or_default()) == name
}
"""


def build(mutants: dict[str, Any]) -> Path:
    """Builds one simulator with all mutants, and returns its path."""
    shutil.rmtree(COPY, ignore_errors=True)
    for folder in "core", "tests/verification/simulation":
        shutil.copytree(ROOT / folder, COPY / folder, copy_function=shutil.copy)
    # The model's crate takes its version from the workspace of the repository.
    for manifest in (COPY / "tests/verification/simulation").rglob("Cargo.toml"):
        shared = r"(\.\./)+(memory-server)"
        manifest.write_text(re.sub(shared, lambda found: str(ROOT / found[2]), manifest.read_text()))
    for name, mutant in mutants.items():
        for file, old, new in mutant["edits"]:
            path = COPY / "core/src" / file
            if old not in path.read_text():
                sys.exit(f"{name}: {file} does not contain {old!r}")
            path.write_text(
                path.read_text().replace(old, new.replace("MUTANT", f'crate::is_mutant("{name}")'), 1)
            )
    with (COPY / "core/src/lib.rs").open("a") as library:
        library.write(SWITCH)
    command = ["cargo", "build", "--quiet", "--release", "--target-dir", TARGET]
    subprocess.run(command, cwd=COPY / "tests/verification/simulation", check=True)
    return Path(shutil.move(TARGET / "release/zkcoord-simulation", COPY))


def passes(simulator: Path, workload: str, seed: str) -> bool:
    command = [simulator, "--workload", workload, "--seed", seed]
    return subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode == 0


def is_caught(simulator: Path, name: str, workload: str, seconds: str) -> bool:
    command = [simulator, "--workload", workload, "--seconds", seconds, "--until-violation"]
    output = subprocess.run(
        command, env={"ZKCOORD_MUTANT": name}, capture_output=True, text=True, check=False
    ).stdout
    kind = re.search(r"^FAILED ([^:]+)", output, re.MULTILINE)
    seed = re.search(r"SEED=(\d+)", output)
    time = re.search(r"in (\S+ s) of processor time", output)
    # A seed that fails without the mutant has found a fault of the core instead.
    if seed and not passes(simulator, workload, seed[1]):
        sys.exit(f"{name}: fails without it too: make simulate WORKLOAD={workload} {seed[0]}")
    print(f"{name:36} {kind[1] if kind else 'NOT CAUGHT':28} {time[1] if time else 'crashed'}", flush=True)
    return bool(kind)


def main(seconds: str = "600", *names: str) -> bool:
    mutants = tomllib.loads(Path(__file__).with_suffix(".toml").read_text())
    simulator = build(mutants)
    caught = [is_caught(simulator, name, mutants[name]["workload"], seconds) for name in names or mutants]
    print(f"mutants: {caught.count(True)} passed, {caught.count(False)} failed")
    return not all(caught)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
