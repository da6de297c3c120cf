"""Compares all public members of five languages, and lists their differences for the API reference.

    python3 .ci/api/parity.py            prints the page, which .ci/docs/site.py adds to the site
    python3 .ci/api/parity.py --check    only fails if a language lacks a member without a reason

Needs no build. .ci/api/parity.toml lists the names that differ, and the deliberate gaps with their reasons.
"""

import re
import sys
import tomllib
from collections.abc import Iterator
from fnmatch import fnmatchcase
from typing import TypedDict

import surfaces
from surfaces import ROOT, Surface, snake

LANGUAGES = {"rust": "Rust", "c": "C", "cpp": "C++", "python": "Python", "node": "Node"}

TEXT = """# Members that differ between the languages

`Mutex(scheme)` is an option passed when the object is created. The [manual](../docs/parity.md) has the naming rule.

## Other names

| member | is called |
| --- | --- |
{names}

## Missing members

| members | missing in | why, or what replaces them |
| --- | --- | --- |
{gaps}
"""


class Gap(TypedDict):
    """Members that some languages lack, and the reason."""

    reason: str
    languages: list[str]
    members: list[str]


def matches(member: str, patterns: list[str]) -> bool:
    """Returns whether one of the patterns stands for the member."""
    return any(fnmatchcase(member, pattern) for pattern in patterns)


def rename(member: str, names: dict[str, str]) -> str:
    """Returns the shared name of a member. A ``*`` at the end of a name stands for its rest."""
    for pattern, shared in names.items():
        begin = pattern.removesuffix("*")
        if member == pattern or (begin != pattern and member.startswith(begin)):
            return shared.replace("*", member.removeprefix(begin))
    return member


def parts(member: str) -> list[str]:
    """Returns the object of a member or an option, and its name."""
    return re.split(r"[.(]", member.rstrip(")"))


def is_usual(member: str, own: str) -> bool:
    """Returns whether a language calls the member as the rule says."""
    expected = parts(member)[1]
    usual = rf".*{expected}(_new|_ms)?" if own.startswith("zkcoord_") else rf".*{expected}"
    return re.fullmatch(usual, snake(re.findall(r"\w+", own)[-1])) is not None


def all_members(found: dict[str, Surface]) -> list[str]:
    """Returns the members that at least one language has."""
    return sorted({member for surface in found.values() for member in surface})


def other_names(found: dict[str, Surface]) -> Iterator[str]:
    """Yields a row for each member that a language does not call as the rule says."""
    for member in all_members(found):
        names: dict[str, list[str]] = {}
        for language, surface in found.items():
            if member in surface and not is_usual(member, surface[member]):
                own = re.sub(rf"^{parts(member)[0]}(::|[.])", "", surface[member])
                names.setdefault(own, []).append(LANGUAGES[language])
        if names:
            called = (f"`{own}` in {' and '.join(languages)}" for own, languages in names.items())
            yield f"| `{member}` | {', '.join(called)} |"


def enumerate_members(members: list[str], every: list[str]) -> str:
    """Returns the members as a text. The name of an object stands for all its members."""
    with_others = {parts(member)[0] for member in every if member not in members}
    names = (member if parts(member)[0] in with_others else parts(member)[0] for member in members)
    return ", ".join(f"`{name}`" for name in dict.fromkeys(names))


def missing(found: dict[str, Surface], gaps: list[Gap]) -> tuple[list[str], list[str]]:
    """Returns the rows about missing members, and the problems: gaps without a reason, and reasons without a gap."""
    every = all_members(found)
    unexplained = {
        (member, language) for member in every for language in found if member not in found[language]
    }
    rows, problems = [], []
    for gap in gaps:
        groups: dict[str, list[str]] = {}
        for member in every:
            lacking = [language for language in gap["languages"] if (member, language) in unexplained]
            if lacking and matches(member, gap["members"]):
                unexplained -= {(member, language) for language in lacking}
                groups.setdefault(", ".join(LANGUAGES[language] for language in lacking), []).append(member)
        for languages, members in groups.items():
            rows.append(f"| {enumerate_members(members, every)} | {languages} | {gap['reason']} |")
        if not groups:
            problems.append(f"no gap is left for this reason in .ci/api/parity.toml: {gap['reason']}")
    for member, language in sorted(unexplained):
        problems.append(f"{LANGUAGES[language]} lacks {member}: add it, or a reason to .ci/api/parity.toml")
    return sorted(rows), problems


def main() -> int:
    """Prints the page and any problems, and returns the exit code."""
    settings = tomllib.loads((ROOT / ".ci/api/parity.toml").read_text())
    found: dict[str, Surface] = {}
    for language in LANGUAGES:
        surface: Surface = getattr(surfaces, language)()
        names = settings["names"].get(language, {})
        renamed = {rename(member, names): own for member, own in reversed(surface.items())}
        found[language] = {
            member: own for member, own in renamed.items() if not matches(member, settings["not_compared"])
        }
    gaps, problems = missing(found, settings["gaps"])
    if "--check" not in sys.argv:
        print(TEXT.format(names="\n".join(other_names(found)), gaps="\n".join(gaps)))
    for problem in problems:
        print(problem, file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
