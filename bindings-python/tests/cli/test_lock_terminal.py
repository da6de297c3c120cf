"""The command line on a terminal: progress, colours, and the foreground."""

import os
import re
import select
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

import pytest
from conftest import TIMEOUT, Sandbox, eventually
from zkcoord import Client
from zkcoord_command import SIGNAL_PRINTER, environment, state, words

if sys.platform != "win32":
    import fcntl
    import pty
    import termios

pytestmark = [pytest.mark.slow, pytest.mark.unix("supervising a command")]


class Terminal:
    """A terminal with one program in its foreground."""

    def __init__(self, sandbox: Sandbox, *arguments: str, **more: str) -> None:
        self.main, self.other = pty.openpty()
        self.seen = ""
        self.process = subprocess.Popen(
            words(*arguments),
            env=environment(sandbox, TERM="xterm", **more),
            stdin=self.other,
            stdout=self.other,
            stderr=self.other,
            start_new_session=True,
            preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),
        )

    def press(self, keys: str) -> None:
        os.write(self.main, keys.encode())

    def await_text(self, pattern: str) -> re.Match[str]:
        deadline = time.monotonic() + TIMEOUT
        while not (match := re.search(pattern, self.seen)):
            assert time.monotonic() < deadline, (pattern, self.seen)
            if select.select([self.main], [], [], 0.05)[0]:
                self.seen += os.read(self.main, 4096).decode()
        self.seen = self.seen[match.end() :]
        return match

    def await_printer(self) -> int:
        """Returns the id of a `SIGNAL_PRINTER`, which can print before it has got the foreground and its SIGCONT."""
        pid = int(self.await_text(r"(\d+)\r\n")[1])
        self.process.send_signal(signal.SIGUSR2)  # forwarded after both
        self.await_text("SIGUSR2")
        return pid

    def foreground(self) -> int:
        return os.tcgetpgrp(self.main)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.main)
        os.close(self.other)


@pytest.fixture
def terminals() -> Iterator[list[Terminal]]:
    opened: list[Terminal] = []
    yield opened
    for terminal in opened:
        terminal.close()


def test_progress_is_one_line_that_is_removed(
    sandbox: Sandbox, client: Client, terminals: list[Terminal]
) -> None:
    with client.mutex("/lock"):
        terminal = Terminal(sandbox, "lock", "/lock", "--", "echo", "ran")
        terminals.append(terminal)
        for _ in range(2):
            terminal.await_text(r"\r\x1b\[Kzkcoord: /lock: 1st in line, held by \S+ for at most \d+ s")
    terminal.await_text(r"\r\x1b\[Kran\r\n")
    assert terminal.process.wait(TIMEOUT) == 0


def test_the_command_reads_the_terminal(sandbox: Sandbox, terminals: list[Terminal]) -> None:
    terminal = Terminal(sandbox, "lock", "/lock", "--", "sh", "-c", "read -r line; echo got $line; exec cat")
    terminals.append(terminal)
    terminal.press("words\n")
    terminal.await_text("got words")
    terminal.press("\x03")
    assert terminal.process.wait(TIMEOUT) == 130
    assert sandbox.children("/lock") == []


def test_the_command_gets_ctrl_c_once(sandbox: Sandbox, terminals: list[Terminal]) -> None:
    terminal = Terminal(sandbox, "lock", "/lock", "--", *SIGNAL_PRINTER)
    terminals.append(terminal)
    pid = terminal.await_printer()
    assert terminal.foreground() == pid
    terminal.press("\x03")
    terminal.await_text("SIGINT")
    terminal.process.send_signal(signal.SIGUSR1)
    assert "SIGINT" not in terminal.await_text(r"(?s)(.*)SIGUSR1")[1]


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
def test_a_daemon_that_starts_after_ctrl_c_is_left_alone(sandbox: Sandbox, terminals: list[Terminal]) -> None:
    script = """trap 'sleep 0.5; setsid -f "$@"; exit 1' INT; echo began; while :; do sleep 0.02; done"""
    terminal = Terminal(sandbox, "lock", "/lock", "--", "sh", "-c", script, "sh", *SIGNAL_PRINTER)
    terminals.append(terminal)
    terminal.await_text("began")
    # On a busy host, zkcoord can learn of the key that late.
    terminal.process.send_signal(signal.SIGSTOP)
    terminal.press("\x03")
    daemon = int(terminal.await_text(r"(\d+)\r\n")[1])
    try:
        terminal.process.send_signal(signal.SIGCONT)
        assert terminal.process.wait(TIMEOUT) == 1
    finally:
        os.kill(daemon, signal.SIGKILL)


def test_ctrl_z_stops_zkcoord_and_its_command(sandbox: Sandbox, terminals: list[Terminal]) -> None:
    terminal = Terminal(sandbox, "lock", "/lock", "--", *SIGNAL_PRINTER)
    terminals.append(terminal)
    pid = terminal.await_printer()
    terminal.press("\x1a")
    stopped, status = os.waitpid(terminal.process.pid, os.WUNTRACED)
    assert (stopped, os.WIFSTOPPED(status)) == (terminal.process.pid, True)
    assert terminal.foreground() == terminal.process.pid
    terminal.process.send_signal(signal.SIGCONT)
    terminal.process.send_signal(signal.SIGUSR1)
    terminal.await_text("SIGUSR1")
    assert terminal.foreground() == pid


def test_what_the_command_has_left_keeps_the_terminal(sandbox: Sandbox, terminals: list[Terminal]) -> None:
    terminal = Terminal(sandbox, "lock", "/lock", "--", "sh", "-c", '"$@" & exit 130', "sh", *SIGNAL_PRINTER)
    terminals.append(terminal)
    pid = int(terminal.await_text(r"(?m)^(\d+)\r\n")[1])
    assert eventually(lambda: state(os.getpgid(pid)) is None)
    terminal.press("\x03")
    terminal.await_text("SIGINT")
    terminal.press("\x1a")
    assert eventually(lambda: state(terminal.process.pid) == "T")
    terminal.process.send_signal(signal.SIGCONT)
    os.kill(pid, signal.SIGKILL)
    assert terminal.process.wait(TIMEOUT) == 130


def test_the_exit_code_is_that_of_the_command_after_a_hangup(
    sandbox: Sandbox, terminals: list[Terminal]
) -> None:
    script = "trap 'exit 3' HUP; echo began; while :; do sleep 0.02; done 2>/dev/null"
    terminal = Terminal(sandbox, "lock", "/lock", "--", "sh", "-c", script)
    terminals.append(terminal)
    terminal.await_text("began")
    os.dup2(terminal.other, terminal.main)  # closes the main side
    assert terminal.process.wait(TIMEOUT) == 3


def test_a_hangup_reaches_the_whole_group(sandbox: Sandbox, terminals: list[Terminal]) -> None:
    # The script survives the signal, and ends only with its child.
    script = "trap : HUP; sh -c 'echo began; exec sleep 600'; exit 3"
    terminals.append(terminal := Terminal(sandbox, "lock", "/lock", "--", "sh", "-c", script))
    terminal.await_text("began")
    os.dup2(terminal.other, terminal.main)
    assert terminal.process.wait(TIMEOUT) == 3


def test_a_hangup_ends_a_standby(sandbox: Sandbox, client: Client, terminals: list[Terminal]) -> None:
    with client.mutex("/leader"):
        terminals.append(terminal := Terminal(sandbox, "elect", "/leader", "--", "true"))
        sandbox.await_children("/leader", 2)
        terminal.await_text("leads")
        os.dup2(terminal.other, terminal.main)
        assert terminal.process.wait(TIMEOUT) == 129


def test_ctrl_c_ends_a_wait(sandbox: Sandbox, client: Client, terminals: list[Terminal]) -> None:
    with client.mutex("/lock"):
        terminal = Terminal(sandbox, "lock", "/lock", "--", "echo", "ran")
        terminals.append(terminal)
        terminal.await_text("in line")
        terminal.press("\x03")
        assert terminal.process.wait(TIMEOUT) == 130
        sandbox.await_children("/lock", 1)


def test_colours_are_used_on_terminals_unless_no_color_is_set(
    sandbox: Sandbox, terminals: list[Terminal]
) -> None:
    for more, text in (({}, "\x1b[32mok  \x1b[0m"), ({"NO_COLOR": "1"}, "ok    server")):
        terminal = Terminal(sandbox, "doctor", "/lock", **more)
        terminals.append(terminal)
        terminal.await_text(re.escape(text))
        assert terminal.process.wait(TIMEOUT) == 0
