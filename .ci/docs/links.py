"""Checks that the documents name only what exists.

1. Relative links of all Markdown files lead to a file, and to a heading where they name one.
2. Paths in some documents exist: those in inline code, and those at the beginning of the lines of a folder tree. A path
   may be shortened from the left: `session/link/mod.rs` is core/src/session/link/mod.rs.
3. Tests that tests/verification/README.md names exist.
4. A translation has the code and the links of its original. Only the comments may differ, and a link leads to the
   translation of its target if there is one.
5. The READMEs of the packages have no relative links: crates.io, PyPI and npm show them without the repository.

Prints a line for each finding, and exits with 1 if there is one.
"""

import os
import re
import sys
from collections import Counter
from itertools import takewhile, zip_longest
from pathlib import Path
from urllib.parse import unquote, urlsplit

from documents import ROOT, TRANSLATIONS, Piece, read, tracked

WITH_PATHS = ("ARCHITECTURE.md", "CONTRIBUTING.md", "README.md", "tests/verification/README.md")
WITH_TESTS = ("tests/verification/README.md",)
OF_PACKAGES = ("core/README.md", "bindings-python/README.md", "bindings-node/README.md")
# The parser leaves `[text][name]` as prose if there is no definition `[name]: target`.
UNDEFINED = re.compile(r"\]\[([\w-]+)\]")
# Names of at least three words are taken for tests.
TEST = re.compile(r"[a-z0-9]+(?:_[a-z0-9]+){2,}")
# A folder with its slash, or a file with an extension of ours.
PATH = re.compile(
    r"\.?[\w-][\w./-]*(?:/|\.(?:rs|py|pyi|ts|mjs|cjs|sh|h|hpp|c|cpp|java|md|toml|in|abi|txt|yml))"
)


def anchors(file: Path) -> set[str]:
    """Returns the anchors of the headings, as GitHub makes them."""
    slugs = Counter(
        re.sub(r"[^\w\- ]", "", text.lower()).replace(" ", "-") for _, text, _ in read(file).headings
    )
    return {*slugs, *(f"{slug}-{number}" for slug, count in slugs.items() for number in range(1, count))}


def broken_links(name: str) -> list[str]:
    """Returns a message for each relative link of the Markdown file that leads nowhere."""
    file = ROOT / name
    found = [
        f"{name}:{number}: the link [{reference}] is not defined"
        for number, text, _ in read(name).prose
        for reference in UNDEFINED.findall(text)
    ]
    for number, target, _ in read(name).links:
        link = urlsplit(target)
        if link.scheme:
            continue
        leads_to = (file.parent / unquote(link.path)).resolve() if link.path else file
        if not leads_to.exists():
            found.append(f"{name}:{number}: the link {target} leads to no file")
        elif link.fragment and leads_to.suffix == ".md" and unquote(link.fragment) not in anchors(leads_to):
            found.append(f"{name}:{number}: the link {target} leads to no heading")
    return found


def missing_paths(name: str, existing: set[str]) -> list[str]:
    """Returns a message for each path that the document names and that does not exist."""
    in_trees = [
        Piece(number, path)
        for number, line, language in read(name).block_lines
        if not language
        for path in takewhile(PATH.fullmatch, (word.rstrip(",") for word in line.split()))
    ]
    return [
        f"{name}:{number}: there is no {path}"
        for number, path, _ in read(name).inline_code + in_trees
        if PATH.fullmatch(path) and "/" + path.rstrip("/") not in existing
    ]


def missing_tests(name: str, files: list[str]) -> list[str]:
    """Returns a message for each test that the document names and that does not exist."""
    sources = (ROOT / file for file in files if "/tests/" in file and file.endswith((".rs", ".py")))
    tests = {test for source in sources for test in re.findall(r"\b(?:fn|def) (\w+)", source.read_text())}
    return [
        f"{name}:{number}: there is no test {test}"
        for number, test, _ in read(name).inline_code
        if TEST.fullmatch(test) and test not in tests
    ]


def differences(name: str, translation: str) -> list[str]:
    """Returns a message for the first code block, and the first link, that a translation does not share."""
    expected = [TRANSLATIONS.get(target.partition("#")[0], target) for target in links(name, translation)]
    pairs = {
        "code": (code(name), code(translation)),
        "links": (sorted(expected), sorted(links(translation, name))),
    }
    found = []
    for what, pair in pairs.items():
        for ours, theirs in zip_longest(*pair):
            if ours != theirs:
                found.append(f"{translation}: the {what} differ from {name}: {theirs!r} is not {ours!r}")
                break
    return found


def code(name: str) -> list[str]:
    """Returns the lines in the code blocks of a document, without the text of their comments."""
    return [re.sub(r" (#|//|/\*) .*", r" \1", line.text) for line in read(name).block_lines]


def links(name: str, counterpart: str) -> list[str]:
    """Returns the links of a document as paths from the root, except those to its counterpart in the other language."""
    targets = (
        target if urlsplit(target).scheme else os.path.normpath(Path(name).parent / target)
        for _, target, _ in read(name).links
    )
    return [target for target in targets if target != counterpart]


def relative_links(name: str) -> list[str]:
    """Returns a message for each link of the document that leads to another file of the repository."""
    return [
        f"{name}:{number}: the link {target} is dead where the package is published; name the page instead"
        for number, target, _ in read(name).links
        if not re.match(r"[a-z]+:|#", target)
    ]


def endings(files: list[str]) -> set[str]:
    """Returns all files and their folders, each in full and shortened from the left, with a slash before it."""
    result: set[str] = set()
    for name in files:
        parts = name.split("/")
        for end in range(1, len(parts) + 1):
            for start in range(end):
                result.add("/" + "/".join(parts[start:end]))
    return result


def main() -> int:
    """Checks all documents and prints the findings."""
    files = tracked()
    found = []
    for name in files:
        if name.endswith(".md"):
            found += broken_links(name)
    for name in WITH_PATHS:
        found += missing_paths(name, endings(files))
    for name in WITH_TESTS:
        found += missing_tests(name, files)
    for name, translation in TRANSLATIONS.items():
        found += differences(name, translation)
    for name in OF_PACKAGES:
        found += relative_links(name)
    for message in found:
        print(message)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
