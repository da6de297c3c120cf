"""A copy of the work tree, in which the scripts of a release can write."""

import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
URL = "https://github.com/example/zkcoord"


def attempt(command: str, folder: Path, environment: Mapping[str, str] | None = None) -> tuple[int, str]:
    """Runs a command as a workflow does, and returns its exit code and its output."""
    ran = subprocess.run(
        ["bash", "-eo", "pipefail", "-c", command],
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    return ran.returncode, ran.stdout


def run(command: str, folder: Path, environment: Mapping[str, str] | None = None) -> str:
    """Returns the output of a command that must succeed."""
    status, output = attempt(command, folder, environment)
    assert status == 0, f"{command}\n{output}"
    return output


def copy_work_tree(folder: Path) -> Path:
    """Makes a repository with the files of the work tree, committed or not."""
    for name in run("git ls-files -coz --exclude-standard", ROOT).split("\0"):
        if (ROOT / name).is_file():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name, follow_symlinks=False)
    author = "-c user.name=test -c user.email=test@invalid -c commit.gpgsign=false"
    run(f"git init -qb main && git add -Af && git {author} commit -qm copy", folder)
    return folder
