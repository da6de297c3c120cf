"""Runs every command and code block of README.md and docs/, in the order of their index, as a reader would.

    .ci/suites/guide.sh              runs them, and ends with `guide: N passed, M failed, S seconds`
    .ci/suites/guide.sh PAGE...      runs those of some pages, such as README.md docs/installation.md
    .ci/suites/guide.sh --check      runs nothing: checks that somebody runs the language of each block
    .ci/suites/guide.sh --tested js  runs nothing: checks that the tests which ran last had all blocks of a language

The tests run programs and snippets. This script starts those tests, and looks for each block in the code that they
ran. It types the commands itself, as a reader with an empty home folder and an empty project.
.ci/docs/guide.toml names what is not run.
"""

import functools
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path

from documents import INDEX, README, ROOT, TRANSLATIONS, lines, read

# How to install the crate. The README leads there.
RUST = "core/README.md"
# The guides that are kept beside their examples.
BESIDE_EXAMPLES = ("examples/paid_api/README.md", "examples/plans/README.md")
# Pages without a program, and the page whose first program tries what they install.
TRIED_WITH = {RUST: "docs/rust.md", "docs/installation.md": "docs/c.md"}
EXCEPTIONS = tomllib.loads((ROOT / ".ci/docs/guide.toml").read_text())
# A row of the README's table of installations, with a command.
INSTALL = re.compile(r"\| .* \| `([^`]+)` \| \[(\w+\.md)\]\(")


# Blocks ---------------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Block:
    """A block of code, or one command of a shell block or of the README's table of installations."""

    page: str
    line: int
    language: str
    code: str
    # The page whose first program is run after it, if that is another.
    guide: str = ""

    def __str__(self) -> str:
        return f"{self.page}:{self.line}: {self.code.splitlines()[0]}"


def pages() -> list[str]:
    """Returns the README, the pages of ``docs/`` in the order of their index, and the guides outside it.

    Translations are left out: links.py checks that they have the code of their originals.
    """
    linked = [link.text.partition("#")[0] for link in read(INDEX).links]
    names = [file.name for file in sorted((ROOT / "docs").glob("*.md"))]
    in_order = [f"docs/{name}" for name in linked + names if name in names]
    every = dict.fromkeys([README, INDEX, *in_order, *BESIDE_EXAMPLES, RUST])
    return [page for page in every if page not in TRANSLATIONS.values()]


def blocks(page: str) -> list[Block]:
    """Returns the blocks of a page. The language of an indented block is empty."""
    found = []
    for block in read(page).blocks:
        if block.language == "sh":
            found += [Block(page, number, "sh", f"{command}\n") for number, command, _ in lines(block)]
        else:
            found.append(Block(page, block.line, block.language or "", block.text))
    if page == README:
        rows = enumerate(map(INSTALL.match, (ROOT / page).read_text().splitlines()), 1)
        found += [Block(page, number, "sh", f"{row[1]}\n", f"docs/{row[2]}") for number, row in rows if row]
    return sorted(found, key=lambda block: block.line)


def split(every: list[Block]) -> tuple[list[Block], list[str], list[str]]:
    """Returns what is to be run, what is not and why, and the rows of .ci/docs/guide.toml that name nothing."""
    table = {page: rows for page, rows in EXCEPTIONS.items() if page.endswith(".md")}
    languages = EXCEPTIONS["languages"]
    unused = {(page, start) for page, rows in table.items() for start in rows}
    to_run, left_out = [], []
    for block in every:
        rows = table.get(block.page, {})
        start = next(filter(block.code.startswith, rows), "")
        unused.discard((block.page, start))
        if reason := rows.get(start) or languages.get(block.language):
            left_out.append(f"{block} ({reason})")
        else:
            to_run.append(block)
    return (
        to_run,
        left_out,
        [f".ci/docs/guide.toml: {page} has no {start!r}" for page, start in sorted(unused)],
    )


# Code that the tests run ----------------------------------------------------------------------------------------------


def run(command: str, folder: Path = ROOT, environment: dict[str, str] | None = None) -> bool:
    """Runs a command, and prints its output if it fails."""
    print(f"$ {command}", flush=True)
    ran = subprocess.run(
        ["bash", "-c", command],
        cwd=folder,
        env={**os.environ, **(environment or {})},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    if ran.returncode:
        print(f"{ran.stdout}The command ended with {ran.returncode}.")
    return ran.returncode == 0


def compiled() -> Iterable[Path]:
    """Returns the blocks in C, C++ and Rust that have passed tests/docs/run.py."""
    return (ROOT / os.environ.get("CARGO_TARGET_DIR", "target")).glob("docs/*/*.passed")


@dataclass(frozen=True)
class Suite:
    """Tests of the blocks in some languages, and the files with the code that the last of them ran."""

    languages: tuple[str, ...]
    tests: tuple[str, ...]
    files: Callable[[], Iterable[Path]]

    def code(self) -> str:
        """Returns the code that the tests ran last."""
        return "\n".join(file.read_text() for file in self.files())


SUITES = (
    Suite(
        ("python", "java", "crontab", "ini", "yaml", "sh"),
        (".ci/suites/python.sh test tests/test_{readme,docs,frameworks,migration,mixed_fencing}.py",),
        lambda: [ROOT / ".build/logs/documents.txt"],
    ),
    Suite(
        ("js", "ts"),
        (
            ".ci/suites/node.sh test readme",
            ".ci/suites/node.sh test docs",
            ".ci/suites/node.sh test frameworks",
            ".ci/suites/node.sh test tutorial",
            ".ci/suites/node.sh test run_loops 'of the manual'",
            ".ci/suites/node.sh test testing 'of the manual'",
        ),
        (ROOT / "bindings-node/dist-test/docs").iterdir,
    ),
    Suite(("rust",), (".ci/suites/rustdoc.sh docs",), compiled),
    Suite(("c", "cpp"), (".ci/suites/libzkcoord.sh docs",), compiled),
)
TESTED = {language: suite for suite in SUITES for language in suite.languages}
SERVED = Suite((), (".ci/suites/transactions.sh",), lambda: [ROOT / ".build/logs/served.txt"])


def suite_of(block: Block) -> Suite | None:
    """Returns the tests that must run a block."""
    is_served = any(text in block.code for text in EXCEPTIONS["served"].get(block.page, []))
    return SERVED if is_served else TESTED.get(block.language)


@functools.cache
def code_of(suite: Suite) -> str:
    """Runs the tests of a suite once, and returns the code that those ran which passed."""
    return "\n".join(suite.code() for test in suite.tests if run(test))


def is_in(code: str, block: Block) -> bool:
    """Returns whether code contains the block, perhaps with another server."""
    pattern = re.escape(block.code).replace("localhost:2181", ".*")
    return re.search(pattern, code) is not None


# Commands -------------------------------------------------------------------------------------------------------------

COMMANDS = ("sh", "cmake", "toml")
PROGRAMS = {
    "c": "main.c",
    "cpp": "main.cpp",
    "js": "main.mjs",
    "python": "main.py",
    "rust": "src/main.rs",
}
# The program of the page, to be run after a command with these words.
NEXT = {
    "pip install": "python3 main.py",
    "npm install": "node main.mjs",
    "cargo add": "cargo run",
    "-o main": "./main",
}
# A reader installs the work tree, also after packaging/repository.py has put the URL into the documents.
URL = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"].get("repository", "REPOSITORY")
REPOSITORY = rf"\b{re.escape(URL)}\b"
CMAKE = "cmake_minimum_required(VERSION 3.16)\nproject(reader LANGUAGES C CXX)\nadd_executable(main {})\n"
# A workspace of its own, whatever lies in the folders above.
CARGO = '[workspace]\n\n[package]\nname = "reader"\nedition = "2024"\n\n'
# The guide tests the commands. The suite `packages` tests the optimized code that ships.
UNOPTIMIZED = {
    "CARGO_PROFILE_RELEASE_OPT_LEVEL": "0",
    "CARGO_PROFILE_RELEASE_CODEGEN_UNITS": "16",
    "CARGO_PROFILE_RELEASE_LTO": "off",
    "CARGO_PROFILE_QUICK_OPT_LEVEL": "0",
    "CARGO_PROFILE_LIBRARY_LTO": "off",
}


def copy_work_tree(folder: Path) -> None:
    """Makes a repository whose branch `main` has the files of the work tree, committed or not."""
    listed = subprocess.check_output(["git", "ls-files", "-coz", "--exclude-standard"], cwd=ROOT, text=True)
    for name in listed.split("\0"):
        if (ROOT / name).is_file():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name, follow_symlinks=False)
    author = ["-c", "user.name=guide", "-c", "user.email=guide@invalid"]
    for command in (
        ["init", "-qb", "main"],
        ["add", "-Af"],
        [*author, "commit", "-qm", "work tree"],
    ):
        subprocess.run(["git", *command], cwd=folder, check=True)


class Reader:
    """Types what the documents say, in an empty home folder with an empty project, beside a server of `zkcoord dev`."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.project = home / "project"
        self.server: subprocess.Popen[str] | None = None
        (self.project / "src").mkdir(parents=True)
        (self.project / "Cargo.toml").write_text(CARGO)
        copy_work_tree(home / "zkcoord")
        # What the README activates. Each command has its own shell, so the PATH below keeps it active.
        self.venv = self.project / ".venv"
        # `sudo make install` installs into the home folder, which needs no root.
        (home / "bin").mkdir()
        (home / "bin/sudo").write_text('#!/bin/sh\nexec "$@"\n')
        (home / "bin/sudo").chmod(0o755)
        self.environment = {
            "CARGO_HOME": os.environ.get("CARGO_HOME", f"{Path.home()}/.cargo"),
            "RUSTUP_HOME": os.environ.get("RUSTUP_HOME", f"{Path.home()}/.rustup"),
            "NPM_CONFIG_USERCONFIG": f"{Path.home()}/.npmrc",
            "HOME": str(home),
            "PATH": f"{home}/bin:{self.venv}/bin:{os.environ['PATH']}",
            "PREFIX": f"{home}/usr",
            # As docs/c.md says for an installation in the home folder.
            "CMAKE_PREFIX_PATH": f"{home}/.local",
            "PKG_CONFIG_PATH": f"{home}/.local/lib/pkgconfig",
            "LD_LIBRARY_PATH": f"{home}/.local/lib",
        }

    def types(self, block: Block) -> bool:
        """Runs a command or builds a project, and runs the first program of the page with the result."""
        program = self.write_program(block.guide or TRIED_WITH.get(block.page, block.page))
        code = re.sub(REPOSITORY, "file:///path/to/zkcoord", block.code)
        code = code.replace("/path/to/", f"{self.home}/")
        if block.language == "toml":
            (self.project / "Cargo.toml").write_text(CARGO + code)
            return self.runs("cargo run")
        if block.language == "cmake":
            (self.project / "CMakeLists.txt").write_text(CMAKE.format(program) + code)
            return self.runs("rm -rf build && cmake -B build && cmake --build build && build/main")
        command = code.strip()
        following = next((program for words, program in NEXT.items() if words in command), None)
        folder = ROOT if command.startswith("make") else self.project
        return self.runs(command, folder) and (following is None or self.runs(following))

    def write_program(self, page: str) -> str:
        """Writes the first program of a page into the project, and returns its name."""
        for block in blocks(page):
            if block.language in PROGRAMS and "localhost:2181" in block.code:
                (self.project / PROGRAMS[block.language]).write_text(block.code)
                return PROGRAMS[block.language]
        return ""

    def runs(self, command: str, folder: Path | None = None) -> bool:
        """Runs a command, in the project unless a folder is given, with a server as soon as one is installed."""
        if self.server is None and (self.venv / "bin/zkcoord").exists():
            program = f"{self.venv}/bin/zkcoord"
            self.server = subprocess.Popen([program, "dev", "--memory"], stdout=subprocess.PIPE, text=True)
            assert self.server.stdout
            print(self.server.stdout.readline(), end="")
        folder = folder or self.project
        # The installations from git share the compiled dependencies, apart from the builds of the checkout.
        shared = {} if folder == ROOT else {"CARGO_TARGET_DIR": str(ROOT / ".build/guide"), **UNOPTIMIZED}
        return run(command, folder, self.environment | shared)

    def leaves(self) -> None:
        """Ends the server. Not by SIGINT, which a run in the background ignores."""
        if self.server:
            self.server.terminate()
            self.server.wait()


# ----------------------------------------------------------------------------------------------------------------------


def run_all(to_run: list[Block]) -> int:
    """Runs the blocks one after the other, and returns how many failed."""
    failed = 0
    with tempfile.TemporaryDirectory() as home:
        reader = Reader(Path(home))
        try:
            for block in to_run:
                started = time.monotonic()
                suite = suite_of(block)
                passed = suite is not None and is_in(code_of(suite), block)
                passed = passed or (block.language in COMMANDS and reader.types(block))
                failed += not passed
                seconds = time.monotonic() - started
                print(
                    f"{'passed' if passed else 'FAILED'}, {seconds:.0f} s: {block}",
                    flush=True,
                )
        finally:
            reader.leaves()
    return failed


def untested(language: str, every: list[Block]) -> list[Block]:
    """Returns the blocks of a language, and of those with the same tests, that the tests did not run."""
    suite = TESTED[language]
    code = suite.code()
    own = [block for block in every if suite_of(block) is suite and block.language not in COMMANDS]
    return [block for block in own if not is_in(code, block)]


def main(arguments: list[str]) -> int:
    """Checks or runs the documents, and returns the exit code."""
    started = time.monotonic()
    to_run, left_out, wrong = split([block for page in pages() for block in blocks(page)])
    if arguments[:1] == ["--tested"]:
        wrong = [f"{block}: no test runs it" for block in untested(arguments[1], to_run)]
    else:
        languages = {*TESTED, *COMMANDS}
        wrong += [f"{block}: nobody runs it" for block in to_run if block.language not in languages]
    if wrong or arguments[:1] in (["--check"], ["--tested"]):
        print(*wrong, sep="\n", end="\n" if wrong else "")
        return 1 if wrong else 0
    to_run = [block for block in to_run if not arguments or block.page in arguments]
    failed = run_all(to_run)
    print("Not run:", *left_out, sep="\n    ")
    print(f"guide: {len(to_run) - failed} passed, {failed} failed, {time.monotonic() - started:.0f} seconds")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
