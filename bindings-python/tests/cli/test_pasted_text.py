"""Options and variables as people paste them, or as files have them."""

from pathlib import Path

import pytest
from conftest import REFUSING, Sandbox
from zkcoord import InvalidArgument
from zkcoord.cli import secret
from zkcoord.cli.options import duration
from zkcoord_command import call


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("1.5", 1.5),
        ("500ms", 0.5),
        ("1h30m", 5400),
        ("1h 30min", 5400),
        ("2w", 1209600),
        ("5s\r\n", 5),
        ("1e3s", 1000),
    ],
)
def test_durations_have_units(text: str, seconds: float) -> None:
    assert duration(text) == seconds


@pytest.mark.parametrize("text", ["", "1h30", "1M", "1,5", "1:30", "1h-5m", "nan", "h"])
def test_ambiguous_durations_are_refused(text: str) -> None:
    ran = call(None, "--hosts", REFUSING, "inspect", "/lock", f"--connect-timeout={text}")
    assert (ran.code, "like 500ms" in ran.err) == (64, True), ran


def test_credentials_with_a_line_end_or_quotes_are_the_same_user(sandbox: Sandbox, tmp_path: Path) -> None:
    owner = "digest:owner:secret"
    assert call(sandbox, "--acl", "creator", "counter", "/n", "add", ZKCOORD_AUTH=owner).code == 0
    file = tmp_path / "auth"
    file.write_text(f'"{owner}"\r\n', encoding="utf-8-sig")
    for given in (f"{owner}\n", f"{owner}\r", f'"{owner}"', f"'{owner}'\r\n", f'"@{file}"', f"@{file}\r"):
        assert call(sandbox, "counter", "/n", ZKCOORD_AUTH=given) == (0, "1\n", ""), given
    assert call(sandbox, "counter", "/n", ZKCOORD_AUTH=f"{owner} ").code == 77
    file.write_text(f"{owner} \n")
    assert "trailing space" in call(sandbox, "counter", "/n", ZKCOORD_AUTH=f"@{file}").err


def test_pasted_hosts_reach_the_same_root_and_the_doctor_finds_their_server(sandbox: Sandbox) -> None:
    assert call(sandbox, "counter", "/n", "add").code == 0
    for hosts in (f"{sandbox.hosts}\r\n", f'"{sandbox.hosts}"', f"zookeeper.connect={sandbox.hosts}/"):
        assert call(sandbox, "counter", "/n", ZKCOORD_HOSTS=hosts) == (0, "1\n", "")
    assert " answers: " in call(sandbox, "doctor", "/lock", ZKCOORD_HOSTS=f'"zk://{sandbox.hosts}"').out


def test_empty_hosts_are_refused(sandbox: Sandbox) -> None:
    assert "--hosts: is empty" in call(sandbox, "--hosts", "", "counter", "/n").err
    ran = call(sandbox, "counter", "/n", ZKCOORD_HOSTS="")
    assert (ran.code, "ZKCOORD_HOSTS: is empty" in ran.err) == (64, True), ran


@pytest.mark.parametrize(
    "arguments",
    [
        ["--auth", "digest", "user:s3cret", "inspect", "/lock"],
        ["inspect", "/lock", "--auth", "digest", "user:s3cret"],
        ["inspect", "/lock", "--auth", "@s3cret"],
        ["inspect", "/lock", "--tls-key-password", "my", "s3cret"],
        ["inspect", "/lock", "--tls-key-password", "@s3cret"],
        ["inspect", "/lock", "--tls-cert", __file__, "--tls-key", "s3cret"],
        ["inspect", "/lock", "--auth", "digest:user:s3cret"],
        ["inspect", "/lock", "--sasl=digest:user:s3cret"],
    ],
)
def test_a_misplaced_password_is_not_shown(sandbox: Sandbox, arguments: list[str]) -> None:
    ran = call(sandbox, *arguments)
    assert (ran.code, "s3cret" in ran.out + ran.err) == (64, False), ran


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize("form", ["{}", "{}\r\n", "{}\r", "{}\n \t\n\n", "\r\n{}\r\n\r\n"])
def test_a_secret_file_may_have_blank_lines(tmp_path: Path, form: str, encoding: str) -> None:
    (file := tmp_path / "secret").write_bytes(form.format("sé cret ").encode(encoding))
    assert secret.read("--auth", f"@{file}") == "sé cret ".encode()


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_a_secret_file_in_utf_16_is_refused_by_name(tmp_path: Path, encoding: str) -> None:
    (file := tmp_path / "secret").write_text("digest:a:s3cret", encoding)
    with pytest.raises(InvalidArgument, match="UTF-16 does; save it as UTF-8"):
        secret.read("--auth", f"@{file}")


@pytest.mark.parametrize("option", ["--auth", "--sasl", "--tls-key-password"])
@pytest.mark.parametrize("text", ["digest:a:s3cret\n# old: s3cret\n", "digest:a:s3cret\r\rdigest:b:s3cret"])
def test_a_second_line_is_refused_and_not_shown(tmp_path: Path, option: str, text: str) -> None:
    (file := tmp_path / "secret").write_text(text)
    for given, source in ((f"@{file}", f"the file {file}"), (text, "the value")):
        variable = "ZKCOORD_" + option[2:].upper().replace("-", "_")
        key = ["--tls-key", __file__] if "tls" in option else []
        ran = call(None, "--hosts", REFUSING, *key, "ls", "/", **{variable: given})
        assert (ran.code, f"{option}: {source} has a second line" in ran.err, "s3cret" in ran.err) == (
            64,
            True,
            False,
        )
