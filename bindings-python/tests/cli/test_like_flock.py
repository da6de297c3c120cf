"""Runs the same commands under flock(1) and under ours at a terminal, and compares what they and their callers see."""

import os
import shutil
import sys
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import pytest
from conftest import FULL, SESSION_TIMEOUT, Sandbox, eventually
from interactive_shell import Shell
from zkcoord import Client

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs flock and /proc")]

ZKCOORD = f"{sys.executable} -W error -m zkcoord --session-timeout {SESSION_TIMEOUT}"
OURS = {"lock": "lock", "once": "once --key k --timeout 60", "elect": "elect"}
CTRL_C, CTRL_Z, CTRL_BACKSLASH, PROMPT = "\x03", "\x1a", "\x1c", "$?"

# The programs that the rows use. They print with builtins before a key, so that it finds no short-lived process.
PROGRAMS = {
    "say": 'echo "<<$*>>" > /dev/tty',
    "await": 'until [ -e "$1" ]; do sleep 0.02; done',
    "ask": 'echo "<<ready>>" > /dev/tty; read -r answer < /dev/tty; say "got $answer"',
    "work": 'echo $$ $PPID > pids; echo "<<working>>" > /dev/tty; : > began; read -r _ < fifo',
    "pager": "stty -icanon < /dev/tty; : > paging; await began; ask; stty icanon < /dev/tty; finish",
    # Takes the foreground from a command that runs under `later`, as a pager does. Without `exec`, Ctrl-Z could stop
    # the child inside vfork(), in which its parent cannot stop, so that no prompt would come.
    "takes": "await started; stty -echo < /dev/tty; : > taken; exec cat",
    "later": ': > started; await taken; exec "$@"',
    "finish": "echo > fifo",
    "confirms": 'trap "sleep 2; say ready; read -r _; exit 130" INT; echo "<<working>>"; '
    "while :; do sleep 0.02; done",
    "traps": 'trap "sleep ${2:-0}; exit $1" INT; echo "<<working>>"; while :; do sleep 0.02; done',
    # Waits until all threads of the command and its wrapper are stopped. Before that, `fg` sends no SIGCONT.
    "stopped": "for p in $(cat pids); do "
    'until [ "$(grep -h ^State: /proc/$p/task/*/status | cut -c 8 | uniq)" = T ]; do sleep 0.02; done; '
    "done; say stopped",
    "place": 'set -- $(cat /proc/$$/stat); if [ "$5" = "$8" ]; then say foreground; else say background; fi',
    "show": 'say $(grep -E "$1" out | sort)',
}
ANSWER = ("ready", "yes\n")
SUSPEND = (("working", CTRL_Z), (PROMPT, "stopped; finish & fg %1\n"))
INTERRUPT = (("working", CTRL_C),)


@dataclass
class Row:
    """A line to type, in which ``$W`` is the wrapper, and the keys to press after certain messages.

    ``flock`` has the messages under flock, unless they depend on the machine. Ours are the same, unless ``ours`` has
    others, for the reason ``why``.
    """

    name: str
    line: str
    flock: str | None = None
    keys: tuple[tuple[str, str], ...] = ()
    ours: str | None = None
    why: str | None = None
    wrappers: tuple[str, ...] = tuple(OURS)


TABLE = [
    Row("pipes", "say $(echo a | $W tr a b | tr b c)", "c, $?=0"),
    Row("closed pipe", "$W yes | true; say ${PIPESTATUS[0]}", "141, $?=0"),
    Row("pager", "(await paging; exec $W work) | pager", "working, ready, got yes, $?=0", (ANSWER,)),
    Row(
        "pipeline prompts", "$W work | (await began; ask; finish)", "working, ready, got yes, $?=0", (ANSWER,)
    ),
    Row("prompt", "$W ask", "ready, got yes, $?=0", (ANSWER,)),
    Row("prompt in a pipeline", "$W ask | cat", "ready, got yes, $?=0", (ANSWER,)),
    Row("prompt of openssl", "$W openssl passwd -1 -salt s | say $(wc -l)\nsecret", "1, $?=0"),
    Row(
        "openssl beside a pager",
        "stty -icanon; $W openssl passwd -1 | say $(wc -l)\nsecret\nsecret",
        "1, $?=0",
    ),
    Row("openssl after &", "sh -c '$W openssl passwd -1 -salt s & wait $!'\nsecret", "$?=0"),
    Row("prompt beside a pager", "$W later ask | takes", "ready, got yes, $?=0", (ANSWER,)),
    Row("prompt in a substitution", "x=$($W ask)", "ready, got yes, $?=0", (ANSWER,)),
    Row(
        "prompt of a child",
        "$W later timeout --foreground 60 ask | takes",
        "ready, got yes, $?=0",
        (ANSWER,),
    ),
    Row(
        "password prompt",
        "$W later sh -c 'stty -echo; ask; stty echo' | takes",
        "ready, got yes, $?=0",
        (ANSWER,),
    ),
    Row(
        "command and pipeline prompt",
        "$W sh -c 'ask; work' | (await began; ask; finish)",
        "ready, got yes, working, ready, got yes, $?=0",
        (ANSWER, ANSWER),
    ),
    Row("script prompts afterwards", "sh -c '$W true; ask'", "ready, got yes, $?=0", (ANSWER,)),
    Row("script prompts after a failed start", "sh -c '$W broken; ask'", "ready, got yes, $?=0", (ANSWER,)),
    Row("foreground", "sh -c '$W place; place'", "foreground, foreground, $?=0"),
    Row("foreground in a pipeline", "$W place | cat", "foreground, $?=0"),
    Row("script without #!", "$W bare", "foreground, $?=0"),
    Row("background job", "$W place & wait $!", "background, $?=0"),
    Row(
        "background job prompts",
        "$W ask & wait $!; say $?; fg",
        "ready, 149, got yes, $?=0",
        (("149", "yes\n"),),
    ),
    Row(
        "background script prompts",
        "sh -c '$W ask; say next' & wait $!; say $?; fg",
        "ready, 149, got yes, next, $?=0",
        (("149", "yes\n"),),
    ),
    Row(
        "background pager",
        "$W work | (await began; ask; finish) & await began; stopped; fg",
        "working, ready, stopped, got yes, $?=0",
        (("stopped", "yes\n"),),
    ),
    Row("SIGTTOU", "$W work & await began; kill -TTOU %1; stopped; finish & fg %1", "working, stopped, $?=0"),
    Row("Ctrl-Z", "$W work", "working, $?=148, stopped, $?=0", SUSPEND),
    Row("Ctrl-Z in a pipeline", "$W work | cat", "working, $?=148, stopped, $?=0", SUSPEND),
    Row("Ctrl-Z beside a pager", "$W later work | takes", "working, $?=148, stopped, $?=0", SUSPEND),
    Row("Ctrl-Z in a script", "bash -c '$W work; say next'", "working, $?=148, stopped, next, $?=0", SUSPEND),
    Row(
        "Ctrl-Z, nested",
        "bash -c '$W $INNER work; say next'",
        "working, $?=148, stopped, next, $?=0",
        SUSPEND,
    ),
    Row("Ctrl-C in a loop", "for _ in 1; do $W work; say next; done", "working, $?=130", INTERRUPT),
    Row("Ctrl-C in bash", "bash -c '$W work; say next'", "working, $?=130", INTERRUPT),
    Row("Ctrl-C in sh", "sh -c '$W work; say next'", "working, $?=130", INTERRUPT),
    Row("Ctrl-C in a pipeline", "bash -c 'true | $W work; say next'", "working, $?=130", INTERRUPT),
    Row(
        "Ctrl-C beside a pager",
        "for _ in 1; do $W later work | takes; say next; done",
        "working, $?=130",
        INTERRUPT,
    ),
    Row("Ctrl-C, redirected", "bash -c '$W work < /dev/null &> out; say next'", "working, $?=130", INTERRUPT),
    Row("Ctrl-C, nested", "bash -c '$W $INNER work; say next'", "working, $?=130", INTERRUPT),
    Row("Ctrl-C, command cleans up", "sh -c '$W traps 1; say next'", "working, $?=130", INTERRUPT),
    Row(
        "Ctrl-C after &",
        "bash -c 'trap \"say trap; finish\" INT; $W work & wait; wait'",
        "working, trap, $?=0",
        INTERRUPT,
    ),
    Row(
        "Ctrl-C, script has a trap",
        "bash -c 'trap \"say trap\" INT; $W work; say $?'",
        "working, trap, 130, $?=0",
        INTERRUPT,
    ),
    Row(
        "Ctrl-backslash",
        "ulimit -c 0; bash -c 'trap \"say trap\" QUIT; $W work; say $?'",
        "working, trap, 131, $?=0",
        (("working", CTRL_BACKSLASH),),
    ),
    Row(
        "Ctrl-C in an interactive shell",
        "sh -c '$W env PS1=\\<\\<inner\\>\\> sh -i; say next'",
        "inner, inner, next, $?=0",
        (("inner", CTRL_C), ("inner", "exit 0\n")),
    ),
    Row(
        "old Ctrl-C in an interactive shell that fails",
        "sh -c '$W env PS1=\\<\\<inner\\>\\> sh -i; say $?'",
        "inner, inner, inner, 130, $?=0",
        # zkcoord learns of the key within a tenth of a second, and only later input counts.
        (("inner", CTRL_C), ("inner", "sleep 2\n"), ("inner", "exit 130\n")),
    ),
    Row(
        "Ctrl-C after a prompt, slow cleanup",
        "sh -c '$W sh -c \"ask; exec traps 1 2\"; say next'",
        "ready, got yes, working, $?=130",
        (ANSWER, *INTERRUPT),
    ),
    Row("timeout sends SIGINT", "sh -c '$W timeout -s INT 0.2 sleep 60; say $?'", "124, $?=0"),
    Row("timeout in a pipeline", "$W timeout -s INT 0.2 sleep 60 | (cat; say complete)", "complete, $?=0"),
    Row("timeout after &", "sh -c '$W timeout -s INT 0.2 sleep 60 & wait $!; say $?'", "124, $?=0"),
    Row(
        "timeout keeps the status",
        "sh -c '$W timeout --preserve-status -s INT 0.2 sleep 60; say $?'",
        "130, $?=0",
    ),
    Row("SIGINT to the command", "bash -c '$W sh -c \"kill -INT \\$\\$\"; say $?'", "130, $?=0"),
    Row(
        "SIGINT to the wrapper",
        "bash -c '$W sh -c \"kill -INT \\$PPID; exec sleep 60\"; say $?'",
        "130, $?=0",
    ),
    Row("exit code", "bash -c '$W sh -c \"exit 130\"; say $?'", "130, $?=0"),
    Row("death by a signal", "$W sh -c 'kill -KILL $$'", "$?=137"),
    Row(
        "environment",
        "env LANG=C.UTF-8 a.b=$'\\xff' $W env | grep -avE '^(ZKCOORD_|W=|INNER=|PS1=)' | sort | say $(cat -v)",
    ),
    Row("descriptors", "$W ls /proc/self/fd 7< /dev/null > out; show ."),
    Row("limits", "umask 27; ulimit -Sn 99; $W sh -c 'say $(umask) $(ulimit -n)'", "0027 99, $?=0"),
    Row("default signals", "$W cat /proc/self/status > out; show '^Sig(Blk|Ign)'"),
    Row(
        "ignored and blocked signals",
        "env --ignore-signal=HUP,INT,TTOU --block-signal=USR1 $W cat /proc/self/status > out; show '^Sig(Blk|Ign)'",
    ),
    # The differences.
    Row(
        "pager in a script",
        "sh -c '(await paging; exec $W work) | pager' || { stopped; fg; }",
        "working, ready, got yes, $?=0",
        (ANSWER,),
        ours="working, ready, stopped, got yes, $?=0",
        why="The kernel stops the script when its group reads the terminal. The command stops too.",
    ),
    Row(
        "script prompts meanwhile",
        "sh -c '$W work & await began; ask; finish; wait' || { stopped; fg; }",
        "working, ready, got yes, $?=0",
        (ANSWER,),
        ours="working, ready, stopped, got yes, $?=0",
        why="The kernel stops the script when its group reads the terminal. The command stops too.",
    ),
    Row(
        "Ctrl-C, own exit code",
        "bash -c '$W traps 3; say $?'",
        "working, $?=130",
        INTERRUPT,
        ours="working, 3, $?=0",
        why="As without a wrapper: the command's exit code is passed on.",
    ),
    Row(
        "command and pipeline prompt in a script",
        "sh -c '$W sh -c \"ask; exec work\" | (await began; ask; finish)' || { stopped; fg; }",
        "ready, got yes, working, ready, got yes, $?=0",
        (ANSWER, ANSWER),
        ours="ready, got yes, working, ready, stopped, got yes, $?=0",
        why="The kernel stops the script along with its pipeline, and the shell sees that. The command stops too.",
    ),
    Row(
        "Ctrl-C, command succeeds",
        "bash -c '$W traps 0; say next'",
        "working, $?=130",
        INTERRUPT,
        ours="working, next, $?=0",
        why="As without a wrapper: psql takes the key to cancel a query.",
    ),
    Row(
        "command ignores a stop",
        "$W env --ignore-signal=TSTP sh -c 'kill -TSTP 0'",
        "$?=148",
        ours="$?=0",
        why="The lock needs zkcoord to run for as long as the command does.",
    ),
    Row(
        "SIGTERM to the wrapper",
        "$W sh -c 'trap \"exit 3\" TERM; kill $PPID; while :; do sleep 0.02; done'",
        "$?=143",
        ours="$?=3",
        why="flock dies and leaves the command running. The lock ends with zkcoord, so it forwards and waits.",
    ),
    Row(
        "kill 0",
        "bash -c '$W sh -c \"kill 0\"; say next'",
        "$?=143",
        ours="next, $?=0",
        why="The command has its own process group, so that a loss can end it without ending the caller.",
    ),
    Row(
        "missing command",
        "$W missing",
        "$?=69",
        ours="$?=127",
        why="As in shells. 69 means that no server responds.",
    ),
    Row(
        "own variables",
        "$W env > out; say $(grep -oE '^ZKCOORD_(LOCK|TOKEN)' out | sort) set",
        "set, $?=0",
        ours="ZKCOORD_LOCK ZKCOORD_TOKEN set, $?=0",
        why="The command needs its fencing token.",
    ),
    Row("C locale", "LC_CTYPE=C $W env > out; show ^LC_", "LC_CTYPE=C, $?=0"),
    Row("no locale", "env -u LANG -u LC_ALL -u LC_CTYPE $W env > out; say $(grep -c ^LC_ out)", "0, $?=0"),
    Row("own locale", "LC_CTYPE=C.UTF-8 $W env > out; show ^LC_", "LC_CTYPE=C.UTF-8, $?=0"),
    Row(
        "closed stdin",
        "$W test -e /dev/stdin <&-",
        "$?=1",
        ours="$?=0",
        why="It is opened on /dev/null, or else the connection to ZooKeeper would take its place.",
    ),
    Row(
        "ignored SIGPIPE",
        "env --ignore-signal=PIPE $W sh -c 'kill -PIPE $$'",
        "$?=0",
        ours="$?=141",
        why="Python ignores SIGPIPE and SIGXFSZ before zkcoord can look, so the command gets their default actions.",
    ),
]
# The rows that also run outside the full tier, each under one wrapper.
SHORT = {
    "pager",
    "openssl beside a pager",
    "openssl after &",
    "prompt beside a pager",
    "script prompts meanwhile",
    "background job prompts",
    "Ctrl-Z in a script",
    "Ctrl-C in bash",
    "Ctrl-C after &",
    "Ctrl-C, own exit code",
    "old Ctrl-C in an interactive shell that fails",
    "Ctrl-C after a prompt, slow cleanup",
    "timeout sends SIGINT",
    "environment",
    "C locale",
    "no locale",
    "own locale",
    "ignored and blocked signals",
}
assert SHORT.issubset(row.name for row in TABLE)


def open_shell(sandbox: Sandbox, folder: Path, wrapper: str) -> closing[Shell]:
    shutil.rmtree(folder)
    folder.mkdir()
    os.mkfifo(folder / "fifo")
    scripts = {name: f"#!/bin/sh\n{code}\n" for name, code in PROGRAMS.items()}
    for name, code in {**scripts, "broken": "#!/missing\n", "bare": "place\n"}.items():
        (folder / name).write_text(code)
        (folder / name).chmod(0o755)
    if wrapper == "flock":
        outer, inner = "flock --close outer", "flock --close inner"
    else:
        outer, inner = (f"{ZKCOORD} {OURS[wrapper]} {path} --" for path in ("/outer", "/inner"))
    path = f"{folder}:{os.environ['PATH']}"
    return closing(Shell(folder, {"PATH": path, "ZKCOORD_HOSTS": sandbox.hosts, "W": outer, "INNER": inner}))


def messages(sandbox: Sandbox, folder: Path, wrapper: str, row: Row) -> str:
    with open_shell(sandbox, folder, wrapper) as shell:
        shell.press(f"{row.line}\n")
        for message, keys in row.keys:
            shell.await_message(message)
            shell.press(keys)
        shell.await_message(PROMPT)
        return shell.messages()


@pytest.mark.parametrize(
    ("row", "wrapper"),
    [
        (row, wrapper)
        for number, row in enumerate(TABLE)
        if FULL or row.name in SHORT
        for wrapper in (row.wrappers if FULL else [row.wrappers[number % len(row.wrappers)]])
    ],
    ids=lambda each: getattr(each, "name", each),
)
def test_a_command_runs_as_under_flock(
    sandbox: Sandbox, client: Client, tmp_path: Path, row: Row, wrapper: str
) -> None:
    assert bool(row.ours) == bool(row.why)
    under_flock = messages(sandbox, tmp_path, "flock", row)
    assert under_flock == (row.flock or under_flock)
    assert messages(sandbox, tmp_path, wrapper, row) == (row.ours or under_flock)
    assert not any(found.holder for found in client.inspect_all("/", recursive=True))


def test_a_confirmed_ctrl_c_ends_the_script(sandbox: Sandbox, tmp_path: Path) -> None:
    # flock dies of the key at once, so the answer would go to the shell.
    row = Row("confirmation", "sh -c '$W confirms; say next'", "", (*INTERRUPT, ANSWER))
    assert messages(sandbox, tmp_path, "lock", row) == "working, ready, $?=130"


@pytest.mark.parametrize("wrapper", OURS if FULL else ["lock"])
def test_ctrl_c_during_the_wait_ends_the_script(
    sandbox: Sandbox, client: Client, tmp_path: Path, wrapper: str
) -> None:
    def waiters() -> int:
        return sum(found.waiters for found in client.inspect_all("/", recursive=True))

    with open_shell(sandbox, tmp_path, wrapper) as shell:
        shell.press("$W work & await began; bash -c '$W true; say next'\n")
        assert eventually(lambda: waiters() == 1)
        shell.press(CTRL_C)
        shell.await_message(PROMPT)
        assert (shell.messages(), waiters()) == ("working, $?=130", 0)


def test_a_job_that_exits_with_0_after_ctrl_c_is_done(
    sandbox: Sandbox, client: Client, tmp_path: Path
) -> None:
    messages(sandbox, tmp_path, "once", Row("", "$W traps 0", keys=INTERRUPT))
    assert client.once("/outer", key="k").status().last_success is not None


def test_a_program_at_a_terminal_gets_130_for_its_own_sigint(sandbox: Sandbox, tmp_path: Path) -> None:
    caller = f"{sys.executable} -c 'import subprocess, sys; sys.exit(subprocess.call(sys.argv[1:]))'"
    row = Row("", f"{caller} $W sh -c 'kill -INT $PPID; exec sleep 60'")
    assert messages(sandbox, tmp_path, "lock", row) == "$?=130"
