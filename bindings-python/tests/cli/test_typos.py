"""A damaged command line gets an explanation, and is never reported as a bug in zkcoord."""

import random
import re
import shlex
from collections.abc import Iterator

import pytest
from conftest import FULL, SEED, Sandbox
from zkcoord_command import call

pytestmark = pytest.mark.unix("supervising a command")

# None has --hosts, so all connect to the test's server.
LINES = [
    "lock --timeout 5 --max-hold 1h --grace 1 --scheme kazoo /lock -- true",
    "lock --try --skip-ok --permits 3 --take 2 /semaphore -- true",
    "once --every 1h --skip-ok --attempts 3 /job -- true",
    "once --schedule '0 3 1 1 *' --tz Europe/Berlin --max-delay 1h --skip-ok /yearly -- true",
    "once --schedule '0 3 * * *' --tz UTC --next 3",
    "once --key v1 --on start /keyed -- true",
    "once --status --key v1 /keyed",
    "once --pause /job",
    "elect --grace 1 --identity web /leader -- true",
    "ls -r --json /",
    "inspect --timeout 5 /lock",
    "why --timeout 5 /lock",
    "revoke --force /lock",
    "members /group",
    "counter --format i64 /counter add 5",
    "limit /limit set --permits 50 --per 1m",
    "value /value set text",
    "sweep --dry-run /limit",
    "metrics /lock /job",
    "doctor /lock",
    "dev --memory --port 2181",
    "completions bash",
    "manual",
]
STRAY = [
    "",
    " ",
    "-",
    "--",
    "-n",
    "--x",
    "=",
    "0",
    "-1",
    "5m",
    "1e999",
    "nan",
    "9" * 30,
    "*",
    "%s",
    "é",
    "\udcff",
    "/",
]


def damaged(words: list[str], chance: random.Random) -> list[str]:
    """Returns the words after one slip."""
    at = chance.randrange(len(words))
    before, word, after = words[:at], words[at], words[at + 1 :]
    cut = chance.randrange(len(word) + 1)
    replacements = [
        [],
        [word, word],
        word.split(),
        [word.upper()],
        [word[:cut], word[cut:]],
        [word[:cut] + word[cut + 1 :]],
        [word + chance.choice(STRAY)],
        [word, chance.choice(STRAY)],
        [chance.choice(STRAY)],
    ]
    edits = [[*before, *each, *after] for each in replacements]
    return chance.choice([*edits, [*before, word], [*before, *after, word]]) or words


def typos(seed: int) -> Iterator[list[str]]:
    chance = random.Random(seed)
    for line in LINES * 10:
        words = damaged(shlex.split(line), chance)
        yield damaged(words, chance) if chance.random() < 0.3 else words


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + (15 if FULL else 1)))
def test_no_typo_is_reported_as_a_bug(sandbox: Sandbox, monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    from zkcoord.cli.supervision import Ended

    # The first would collect this process's children, and the second would serve forever.
    monkeypatch.setattr("zkcoord.cli.supervision.Supervisor.run", lambda *_: Ended(0, False, False))
    monkeypatch.setattr("zkcoord.cli.dev.run", lambda *_: 0)
    assert {line.split()[0] for line in LINES} == set(re.findall(r"(?m)^  (\w+)  ", call(None).err))
    for line in LINES:
        assert call(sandbox, *shlex.split(line)).code in (0, 1), line
    outcomes = ((words, call(sandbox, *words)) for words in typos(seed))
    assert [(words, ran.err) for words, ran in outcomes if ran.code == 70] == []


@pytest.mark.parametrize(
    ("line", "end"),
    [
        ("once --every 1h /job true", "unrecognized arguments: true; put -- before the command to run"),
        ("lock -n /lock -- true", "there is no option -n; for flock's -n, use --try"),
        ("lock -w 5 /lock -- true", "for flock's -w, use --timeout"),
        ("lock -sw5 /lock -- true", "for flock's -s, use --shared; for flock's -w, use --timeout"),
        ("lock /lock -c true", "for flock's -c, use -- sh -c 'COMMAND'"),
        ("elect -n /leader -- true", "there is no option -n"),
        ("lock -shared /lock -- true", "there is no option -shared"),
    ],
)
def test_a_mistake_is_answered_with_what_to_type(sandbox: Sandbox, line: str, end: str) -> None:
    ran = call(sandbox, *line.split())
    assert ran.code == 64
    assert ran.err.endswith(f"{end}\n")
