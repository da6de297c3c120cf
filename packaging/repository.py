"""Sets the repository's URL in the manifests of all packages, and in the commands that install from git.

python3 packaging/repository.py https://github.com/OWNER/NAME            sets it, or replaces an earlier one
python3 packaging/repository.py --check https://github.com/OWNER/NAME    fails if that would change a file
"""

import argparse
import json
import re
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# The trusted publishers of the registries know the workflow by its place on GitHub.
GITHUB = re.compile(r"(https://github\.com/[\w-]+/[\w.-]+?)(?:\.git)?/?", re.ASCII)
# What the documents say until there is a URL.
PLACEHOLDER = "file:///path/to/zkcoord"


def tracked(pattern: str) -> list[str]:
    """Returns the names of the files in git that match."""
    return subprocess.check_output(["git", "ls-files", pattern], cwd=ROOT, text=True).splitlines()


def read(name: str) -> str:
    """Returns the text of a file of the repository."""
    return (ROOT / name).read_text(encoding="utf-8")


def with_entry(name: str, table: str, entry: str) -> str:
    """Returns a TOML file with this line in place of the one with its key, or else at the end of the table."""
    text = read(name)
    found = re.search(rf"^\[{re.escape(table)}\]\n(?:[^\[\n].*\n)*", text, re.MULTILINE)
    if not found:
        return f"{text}\n[{table}]\n{entry}\n"
    key = re.escape(entry.split()[0])
    lines, count = re.subn(rf"^{key} = .*", entry, found[0], flags=re.MULTILINE)
    return text.replace(found[0], lines if count else f"{lines}{entry}\n")


def manifests(url: str) -> dict[str, str]:
    """Returns the new text of each manifest."""
    python, node = "bindings-python/pyproject.toml", "bindings-node/package.json"
    repository = {"type": "git", "url": f"git+{url}.git", "directory": "bindings-node"}
    texts = {
        "Cargo.toml": with_entry("Cargo.toml", "workspace.package", f'repository = "{url}"'),
        python: with_entry(python, "project.urls", f'Repository = "{url}"'),
        node: json.dumps(json.loads(read(node)) | {"repository": repository}, indent=2) + "\n",
    }
    for name in tracked("*/Cargo.toml"):
        package = tomllib.loads(read(name)).get("package")
        if package and package.get("publish") is not False:
            texts[name] = with_entry(name, "package", "repository.workspace = true")
    return texts


def documents(url: str) -> dict[str, str]:
    """Returns the new text of each document."""
    old = tomllib.loads(read("Cargo.toml"))["workspace"]["package"].get("repository", PLACEHOLDER)
    stands_for_url = rf'(?:{re.escape(old)}|{PLACEHOLDER})(?![\w-])|(?<=git = ")REPOSITORY(?=")'
    explanation = r"\s+Replace `REPOSITORY`.*?:(?=\n\n)"
    return {
        name: re.sub(stands_for_url, url, re.sub(rf"\.{explanation}", ":", read(name), flags=re.DOTALL))
        for name in tracked("*.md")
    }


def main() -> None:
    """Sets or checks the URL."""
    parser = argparse.ArgumentParser(description="Sets the repository's URL in manifests and documents.")
    parser.add_argument("--check", action="store_true", help="change nothing, and fail if a file lacks it")
    parser.add_argument("url", help="https://github.com/OWNER/NAME")
    arguments = parser.parse_args()
    found = GITHUB.fullmatch(arguments.url)
    if not found:
        parser.error(f"{arguments.url} is not of the form https://github.com/OWNER/NAME")
    url = found[1]
    changed = {name: text for name, text in (manifests(url) | documents(url)).items() if text != read(name)}
    if arguments.check and changed:
        sys.exit(f"{url} is missing from {', '.join(changed)}. Run: python3 packaging/repository.py {url}")
    for name, text in changed.items():
        (ROOT / name).write_text(text, encoding="utf-8", newline="\n")
        print(name)


if __name__ == "__main__":
    main()
