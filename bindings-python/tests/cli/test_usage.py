import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
import zkcoord
from conftest import REFUSING, Sandbox
from zkcoord.cli import main
from zkcoord_command import call, environment, run

COMMANDS = ("lock", "once", "elect", "inspect", "counter", "limit", "doctor", "value", "revoke")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "required: COMMAND"),
        (["steal", "/lock"], "invalid choice: 'steal'"),
        (["lock"], "required: PATH"),
        (["lock", "/lock"], "missing the command to run"),
        (["lock", "/lock", "--"], "missing the command to run"),
        (["lock", "--", "true"], "required: PATH"),
        (
            ["lock", "/lock", "sleep", "5"],
            "zkcoord lock: error: unrecognized arguments: sleep 5; put -- before",
        ),
        (["lock", "lock", "--", "true"], 'path "lock": must start with "/"'),
        (["lock", "--timeout", "soon", "/lock", "--", "true"], "at least 0: 'soon'"),
        (["lock", "--timeout", "-1", "/lock", "--", "true"], "at least 0: '-1'"),
        (["lock", "--timeout", "1", "--try", "/lock", "--", "true"], "not allowed with"),
        (["lock", "--permits", "0", "/lock", "--", "true"], "at least 1: '0'"),
        (["lock", "--permits", "2", "--shared", "/lock", "--", "true"], "not allowed with"),
        (["lock", "--take", "2", "/lock", "--", "true"], "--take 2: must be at most 1"),
        (
            ["lock", "--permits", "2", "--scheme", "kazoo", "/s", "--", "true"],
            "support only the scheme curator",
        ),
        (["lock", "--grace", "9", "/lock", "--", "true"], "--grace 9: must be at most 3.75"),
        (["lock", "--session-timeout", "0", "/lock", "--", "true"], "session_timeout"),
        (["inspect", "/lock", "--", "true"], "unexpected arguments: -- true"),
        (["inspect", "--frobnicate", "/lock"], "--frobnicate"),
        (
            ["elect", "--timeout", "5", "/leader", "--", "true"],
            "elect: error: there is no option --timeout\n",
        ),
        (["lock", "--wait=5", "/lock", "true"], "there is no option --wait; put -- before"),
        (["counter", "/n", "add", "many"], "must be an integer: 'many'"),
        (["counter", "/n", "add", "9223372036854775808"], "must fit in a signed 64-bit integer"),
        (["counter", "/n", "set"], "set: missing the new value"),
        (["value", "/v", "set"], "set: missing the new value"),
        (["value", "/v", "delete", "x"], "takes no data"),
        (["lock", "--max-hold", "0", "/lock", "--", "true", "--json"], "error: --max-hold 0: must be more"),
        (["counter", "/n", "watch", "3"], "takes no number"),
        (["--auth", "secret", "inspect", "/lock"], "use @FILE, or set ZKCOORD_AUTH"),
        (["--auth", "@/nowhere/file", "inspect", "/lock"], "No such file"),
        (["--hosts", "a b", "inspect", "/lock"], "hosts"),
    ],
)
def test_invalid_usage_is_reported(sandbox: Sandbox, arguments: list[str], message: str) -> None:
    code, out, err = call(sandbox, *arguments)
    assert (code, out) == (64, ""), err
    assert message in err
    assert "secret" not in err
    code, out, err = call(sandbox, "--json", *arguments)
    assert (code, out, json.loads(err)["error"]["code"]) == (64, "", "INVALID_ARGUMENT")


@pytest.mark.unix("supervising a command")
def test_a_path_that_is_not_valid_utf8_is_refused(sandbox: Sandbox) -> None:
    ran = run(sandbox, "lock", b"/lo\xffck", "--", "true")
    assert (ran.code, ran.out) == (64, "")
    assert "path '/lo\\udcffck': must not contain surrogates" in ran.err
    assert run(sandbox, "doctor", "lock").code == 64


def test_help_shows_examples_and_version_shows_the_version() -> None:
    for arguments in (["--help"], *([name, "--help"] for name in COMMANDS)):
        ran = call(None, *arguments)
        assert (ran.code, ran.err) == (0, "")
        assert "examples:" in ran.out
        assert max(map(len, ran.out.splitlines())) <= 105
    assert run(None, "--version") == (0, f"zkcoord {zkcoord.__version__}\n", "")


@pytest.mark.parametrize("name", ["lock", "inspect", "counter"])
def test_no_reachable_server_exits_with_69(name: str) -> None:
    command = ["--", "true"] if name == "lock" else []
    ran = call(None, "--hosts", REFUSING, "--connect-timeout", "0.2", name, "/x", *command)
    assert (ran.code, ran.out) == (69, "")
    assert "zkcoord: error: could not connect within 0.2 s" in ran.err
    assert REFUSING in ran.err
    ran = call(None, name, "--json", "--connect-timeout", "0.2", "/x", *command, ZKCOORD_HOSTS=REFUSING)
    assert ran.code == 69
    assert '{"error": {"code": "CONNECTION_LOST", "message": "could not connect within 0.2 s' in ran.err


@pytest.mark.parametrize(
    ("options", "seconds"),
    [
        (["--timeout", "0.2"], "0.2"),
        (["--try", "--session-timeout", "1"], "0.25"),
        (["--try", "--connect-timeout", "0.3"], "0.3"),
    ],
)
def test_the_timeout_includes_connecting(options: list[str], seconds: str) -> None:
    ran = call(None, "--hosts", REFUSING, "lock", *options, "/x", "--", "true")
    assert ran.code == 69
    assert f"could not connect within {seconds} s" in ran.err


@pytest.mark.unix("supervising a command")
def test_credentials_come_from_a_file_or_the_environment(
    sandbox: Sandbox, tmp_path_factory: pytest.TempPathFactory
) -> None:
    file = tmp_path_factory.mktemp("auth") / "auth"
    file.write_text("digest:owner:secret\n")
    owner = ["--auth", f"@{file}", "--acl", "creator"]
    # The server can delete an idle lock's directory at any time, and its ACL with it. A counter stays.
    assert run(sandbox, *owner, "counter", "/n", "add").code == 0
    locked = run(sandbox, *owner, "lock", "/n/lock", "--", "true")
    assert locked.code == 0, locked
    ran = run(sandbox, "lock", "--try", "/n/lock", "--", "true")
    assert ran.code == 77
    assert "ACL does not allow it" in ran.err
    login = {"ZKCOORD_AUTH": "digest:owner:secret"}
    assert run(sandbox, "lock", "--try", "/n/lock", "--", "true", **login, ZKCOORD_ACL="creator").code == 0
    assert run(sandbox, "counter", "/n", **login) == (0, "1\n", "")
    for command in (
        ["lock", "/n/lock", "--", "true"],
        ["counter", "/n", "add"],
        ["once", "/n/job", "--pause"],
    ):
        ran = run(sandbox, *command, **login)
        assert (ran.code, "acl: must be named" in ran.err) == (64, True), ran


@pytest.mark.parametrize("command", [["doctor", "/lock"], ["counter", "/n"]])
def test_credentials_among_the_hosts_are_refused_and_not_shown(command: list[str]) -> None:
    ran = call(None, "--hosts", f"s3cret@{REFUSING}", *command)
    assert ran.code != 0
    assert "must not contain credentials" in ran.out + ran.err
    assert "s3cret" not in ran.out + ran.err


@pytest.mark.unix("a shell")
def test_the_installed_script_runs(sandbox: Sandbox) -> None:
    script = Path(sys.executable).with_name("zkcoord")
    ran = subprocess.run(
        [script, "counter", "/n", "add"], env=environment(sandbox), capture_output=True, text=True
    )
    assert (ran.returncode, ran.stdout, ran.stderr) == (0, "1\n", "")


@pytest.mark.unix("a shell")
def test_a_closed_stdout_is_not_an_error(sandbox: Sandbox) -> None:
    command = f"{sys.executable} -W error -m zkcoord counter /n; echo $? >&2"
    ran = subprocess.run(
        ["sh", "-c", f"({command}) | true"], env=environment(sandbox), capture_output=True, text=True
    )
    assert ran.stderr in ("0\n", "141\n")


def test_an_unexpected_exception_is_reported_as_a_bug(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object, **__: object) -> None:
        raise LookupError("42")

    monkeypatch.setattr("zkcoord.cli.options.connect", fail)
    assert main(["counter", "/n"]) == 70
    assert capsys.readouterr() == (
        "",
        "zkcoord: error: this is a bug in zkcoord, please report it: LookupError: 42\n",
    )


def test_the_command_line_uses_only_what_users_have() -> None:
    """Everything that a command needs is worth having in programs too."""
    for source in Path(zkcoord.__file__).with_name("cli").glob("*.py"):
        private = re.findall(r"import _\w+|from zkcoord\._\w+|\b(?!self\b)\w+\._[a-z]\w*", source.read_text())
        assert private == [], source.name


@pytest.mark.parametrize("command", [("lock", "/lock", "--", "true"), ("doctor", "/lock")])
def test_a_misspelled_chroot_is_refused_without_its_secrets(
    sandbox: Sandbox, command: tuple[str, ...]
) -> None:
    hosts = f"{sandbox.hosts}?password=s3cret"
    for ran in (
        call(None, *command, ZKCOORD_HOSTS=hosts),
        call(None, command[0], "--hosts", hosts, *command[1:]),
    ):
        assert ran.code == 64
        assert f'as in "{sandbox.hosts}"' in ran.err
        assert "s3cret" not in ran.out + ran.err
