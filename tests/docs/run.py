"""Compiles and runs the C, C++ and Rust of the documents, and checks the results: run.py LANGUAGE...

Needs the debug build, and a server in ZKCOORD_HOSTS. Each example runs in its own chroot, and must have an entry in
expected.toml. One without a `main` or a test is placed in the template of its language.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import zkcoord

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
BUILT = TARGET / "debug"
EXPECTED = tomllib.loads((HERE / "expected.toml").read_text())
SUFFIXES = {"c": "c", "cpp": "cpp", "rust": "rs"}
RUST_TEST = "#[tokio::test]"
TIMEOUT = 60


class Example(NamedTuple):
    file: str
    line: int
    language: str
    code: str


def examples(language: str) -> Iterator[Example]:
    for page in [ROOT / "README.md", ROOT / "core/README.md", *sorted(ROOT.glob("docs/*.md"))]:
        text = page.read_text()
        for found in re.finditer(rf"^```{language}(?:,\w+)?\n(.*?)^```$", text, re.MULTILINE | re.DOTALL):
            line = text.count("\n", 0, found.start()) + 2
            yield Example(str(page.relative_to(ROOT)), line, language, found[1])
    recipes = f"examples/recipes.{SUFFIXES[language]}"
    yield Example(recipes, 1, language, (ROOT / recipes).read_text())


def program(example: Example, expected: dict[str, Any], hosts: str) -> str:
    """Returns a whole program, which uses the test's server and runs nightly jobs every second."""
    code = re.sub(r'"[^"\s]*:2181[^"\s]*"', f'"{hosts}"', example.code).replace("0 2 * * *", "* * * * * *")
    if " main(" in code or RUST_TEST in code:
        return code
    definitions, statements = (code, expected["call"]) if "call" in expected else ("", code)
    template = (HERE / f"template.{SUFFIXES[example.language]}").read_text()
    return template.replace("// DEFINITIONS", definitions).replace("// STATEMENTS", statements)


def compiler(language: str, source: Path, standard: str) -> list[str]:
    """Returns the command that compiles a program against the debug build."""
    if language == "rust":
        messages = map(json.loads, (BUILT / "artifacts.json").read_text().splitlines())
        # Use the library with a hash in its name. A build with other features overwrites the one without.
        crates = [
            f"--extern={message['target']['name']}={Path(file).with_suffix('.rlib')}"
            for message in messages
            for file in message.get("filenames", ())
            if re.search(r"/lib(zkcoord|tokio)-\w+\.rmeta$", file) and message["target"]["kind"] == ["lib"]
        ]
        return [
            "rustc",
            "--edition=2024",
            "-Cstrip=debuginfo",
            f"-Ldependency={BUILT}/deps",
            *crates,
            *(["--test"] if RUST_TEST in source.read_text() else []),
            str(source),
        ]
    start = ["gcc", "-std=c11"] if language == "c" else ["g++", f"-std={standard}"]
    warnings = ["-Wall", "-Wextra", "-Wconversion", "-Wpedantic", "-Werror"]
    library = [f"-L{BUILT}", f"-Wl,-rpath,{BUILT}", "-lzkcoord", "-pthread"]
    return [*start, *warnings, f"-I{ROOT}/include", str(source), *library]


def failure(example: Example) -> str | None:
    """Runs an example, and returns what is wrong with it."""
    entries = [entry for entry in EXPECTED.get(example.file, ()) if entry.get("has", "") in example.code]
    if len(entries) != 1:
        return f"it matches {len(entries)} entries of tests/docs/expected.toml instead of one"
    (expected,) = entries
    hosts = f"{os.environ['ZKCOORD_HOSTS']}/{uuid.uuid4()}"
    binary = TARGET / "docs" / example.language / re.sub(r"\W", "_", f"{example.file}_{example.line}")
    source = binary.with_suffix(f".{SUFFIXES[example.language]}")
    source.write_text(program(example, expected, hosts))
    command = compiler(example.language, source, expected.get("standard", "c++17"))
    if subprocess.run(["nice", *command, "-o", binary]).returncode:
        return "it does not compile"
    environment = os.environ | {"ZKCOORD_HOSTS": hosts}
    ran = subprocess.run(
        ["timeout", "-sKILL", str(TIMEOUT), binary], env=environment, capture_output=True, text=True
    )
    if ran.returncode or ran.stderr or not re.fullmatch(expected["prints"], ran.stdout):
        return f"it exits with {ran.returncode}, and prints {ran.stdout + ran.stderr!r}"
    with zkcoord.connect(hosts) as client:
        stored = {found.path: found.detail for found in client.inspect_all("/", recursive=True)}
    if not all(
        re.fullmatch(detail, stored.get(path, "")) for path, detail in expected.get("stores", {}).items()
    ):
        return f"it stores {stored}"
    binary.unlink()
    # For .ci/docs/guide.py, which finds the blocks that no test runs.
    binary.with_suffix(".passed").write_text(example.code)
    return None


def main(languages: list[str]) -> int:
    for language in languages:
        shutil.rmtree(TARGET / "docs" / language, ignore_errors=True)
        (TARGET / "docs" / language).mkdir(parents=True)
    every = [example for language in languages for example in examples(language)]
    with ThreadPoolExecutor(2) as pool:
        failures = list(pool.map(failure, every))
    for example, reason in zip(every, failures, strict=True):
        print(f"{example.file}:{example.line}: {f'FAILED: {reason}' if reason else 'ok'}")
    return 1 if any(failures) else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
