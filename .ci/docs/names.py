"""Checks that the documents name only functions, members and error codes that the code has.

1. Names that begin with `zkcoord_`, `ZKCOORD_`, `zkcoord.`, `zkcoord::` or `aio.` stand in the sources.
2. Objects have the members that are used: `guard.check()` needs a `check` of guards, in the language of the code block,
   or in any language where the text names it.
3. Codes such as `WOULD_DEADLOCK` and calls such as `on_lost(fn)` in the text stand in the sources.

Prints a line for each finding, and exits with 1 if there is one.
"""

import re
import sys
from collections.abc import Iterator

from documents import ROOT, read, tracked

sys.path.append(str(ROOT / ".ci/api"))
import surfaces

# The languages of code blocks, and the functions of surfaces.py that read their members.
LANGUAGES = {
    "c": surfaces.c,
    "cpp": surfaces.cpp,
    "js": surfaces.node,
    "python": surfaces.python,
    "rust": surfaces.rust,
}

# The names that the documents give to objects, and the classes of these.
OBJECTS = {
    "client": ["Client"],
    "counter": ["Counter"],
    "decision": ["Decision"],
    "election": ["Election"],
    "group": ["Group"],
    "guard": ["Guard"],
    "job": ["Once"],
    "limiter": ["RateLimiter"],
    "lock": ["Guard", "Lock", "Mutex", "ReentrantMutex", "RwLock"],
    "membership": ["Membership"],
    "mutex": ["Mutex"],
    "semaphore": ["Semaphore"],
    "shards": ["Shards"],
    "turn": ["NoTurn", "OnceRun", "Turn"],
}

# Its upgrade steps name what was removed.
CHANGELOG = "CHANGELOG.md"

# Names of other libraries and programs.
FOREIGN = """
    Counter Election Lock NonBlockingLease Party ReadLock Semaphore SetPartitioner WriteLock add_listener cancel
    contenders get handler lock retry start stop value

    CLIENT_FOUND_ROWS CONN_MAX_AGE NEXT_RUNTIME O_EXCL PER_CLIENT clone createClient execv extend owned quick_exit
    reacquire
"""
# Documents about other libraries alone.
ABOUT_OTHERS = ("core/tests/core/scenarios/README.md",)

SOURCE = re.compile(r"Makefile|.*\.(c|cjs|cpp|h|hpp|in|java|js|mjs|py|pyi|rs|sh|toml|ts)")
PREFIXED = re.compile(
    r"\b((?:zkcoord|ZKCOORD)_\w*[^\W_])\b(?!_?\*)|\b(?:zkcoord|aio)(?:\.|::)(\w+)(?!\.\w*/)"
)
MEMBER = re.compile(r"(?<![\w./:-])(\w+)(?:\.|->)([A-Za-z]\w+)\b(?!\.(?:js|mjs|py|rs|ts)\b)")
CODE_OR_CALL = re.compile(r"([A-Z]+(?:_[A-Z]+)+)|(?:\w+(?:\.|::))*(\w+)\(.*\)")


def members(language: str) -> dict[str, set[str]]:
    """Returns the members of each object, as they are called in the language."""
    found: dict[str, set[str]] = {name: set() for name in OBJECTS}
    for shared, own in LANGUAGES[language]().items():
        for name, classes in OBJECTS.items():
            if re.split(r"[.(]", shared)[0] in classes:
                found[name].add(re.findall(r"\w+", own)[-1])
    return found


def main() -> int:
    """Checks all documents and prints the findings."""
    files = tracked()
    foreign = set(FOREIGN.split())
    words = set(foreign)
    for name in filter(SOURCE.fullmatch, files):
        words.update(re.findall(r"\w+", (ROOT / name).read_text()))
    known = {language: members(language) for language in LANGUAGES}
    # The classes for asyncio have a few members more.
    asynchronous = (ROOT / "bindings-python/python/zkcoord/aio").glob("*.py")
    more = {
        name for file in asynchronous for name in re.findall(r"    (?:async )?def (\w+)", file.read_text())
    }
    count = 0

    def unknown(code: str, language: str | None) -> Iterator[str]:
        nonlocal count
        names = [first or second for first, second in PREFIXED.findall(code)]
        if not language and (found := CODE_OR_CALL.fullmatch(code)):
            names.append(found[1] or found[2])
        yield from (name for name in dict.fromkeys(names) if name not in words)
        uses = [(name, use.removesuffix("_async")) for name, use in MEMBER.findall(code) if name in OBJECTS]
        count += len(names) + len(uses)
        for name, member in uses:
            languages = [language] if language else LANGUAGES
            if member not in foreign | more and all(member not in known[one][name] for one in languages):
                yield f"{name}.{member}"

    findings = [
        f"{document}:{number}: the code has no {name}"
        for document in files
        if document.endswith(".md") and document not in (*ABOUT_OTHERS, CHANGELOG)
        for number, code, language in read(document).inline_code + read(document).block_lines
        if language is None or language in LANGUAGES
        for name in unknown(code, language)
    ]
    print(f"names: {count} checked, {len(findings)} unknown")
    print(*findings, sep="\n", end="\n" if findings else "")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
