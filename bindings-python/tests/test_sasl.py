"""Logins by DIGEST-MD5 and Kerberos, at servers that demand them."""

import logging
import re
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import zkcoord
from cli.zkcoord_command import call, run
from conftest import FULL, LATENESS, SHORT_SESSION_TIMEOUT, TIMEOUT, eventually
from zkcoord import Sasl, aio
from zkcoord_testkit import Kit, ZooKeeper

pytestmark = pytest.mark.slow

ALICE = Sasl.digest("alice", "alice-secret")
KERBEROS = Sasl.kerberos(host="localhost")

Use = Callable[..., None]


@pytest.fixture(scope="module")
def digest(kit: Kit) -> Iterator[ZooKeeper]:
    with kit.zookeeper(sasl="digest") as zookeeper:
        yield zookeeper


@pytest.fixture(scope="module")
def kerberos(kit: Kit) -> Iterator[ZooKeeper]:
    with kit.zookeeper(sasl="kerberos") as zookeeper:
        yield zookeeper


@pytest.fixture
def use(kerberos: ZooKeeper, monkeypatch: pytest.MonkeyPatch) -> Use:
    """Sets variables of Kerberos to files of the test kit. At first the tickets are those of alice."""

    def use(**files: str) -> None:
        for variable, name in files.items():
            monkeypatch.setenv(variable, f"{kerberos.sasl}/{name}")

    use(KRB5_CONFIG="krb5.conf", KRB5CCNAME="alice.cache")
    return use


def connect(hosts: str, sasl: Sasl) -> zkcoord.Client:
    return zkcoord.connect(hosts, sasl=sasl, acl="creator", connect_timeout=TIMEOUT)


def refusal(hosts: str, sasl: Sasl) -> str:
    with pytest.raises(zkcoord.NotAuthorized) as caught:
        connect(hosts, sasl)
    return str(caught.value)


@pytest.mark.parametrize(
    "mechanism", ["digest", pytest.param("kerberos", marks=pytest.mark.unix("Kerberos"))]
)
def test_a_lock_is_held_through_a_cut_and_only_the_creator_has_access(
    kit: Kit, request: pytest.FixtureRequest, use: Use, mechanism: str
) -> None:
    server: ZooKeeper = request.getfixturevalue(mechanism)
    alice, bob = (ALICE, Sasl.digest("bob", "böb-secret")) if mechanism == "digest" else (KERBEROS, KERBEROS)
    with (
        kit.proxy(server.hosts) as proxy,
        connect(proxy.address, alice) as client,
        client.mutex("/lock").acquire(timeout=TIMEOUT) as guard,
    ):
        proxy.cut()
        assert client.counter("/counter").add(1, timeout=TIMEOUT) == 1
        assert guard.is_held
    use(KRB5CCNAME="bob.cache")
    with connect(server.hosts, bob) as client, pytest.raises(zkcoord.NotAuthorized):
        client.counter("/counter").get(timeout=TIMEOUT)


async def test_asyncio_logs_in(digest: ZooKeeper) -> None:
    async with aio.connect(digest.hosts, sasl=ALICE, acl="open", connect_timeout=TIMEOUT) as client:
        assert await client.counter("/asyncio").add(1) == 1


def test_a_wrong_password_is_refused_and_not_shown(
    digest: ZooKeeper, caplog: pytest.LogCaptureFixture
) -> None:
    wrong = Sasl.digest("alice", "wrong-secret")
    with caplog.at_level(logging.DEBUG, "zkcoord"):
        message = refusal(digest.hosts, wrong)
        with zkcoord.connect(digest.hosts, sasl=wrong, acl="open", wait=False):
            assert eventually(lambda: "refused the user or the password" in caplog.text)
    assert "refused the user or the password" in message
    assert "secret" not in f"{message} {caplog.text} {wrong!r}"


def test_arguments_of_the_wrong_type_are_not_shown() -> None:
    wrong: Any = b"secret"
    for make in (
        lambda: Sasl.digest("alice", wrong),
        lambda: Sasl.digest("alice", "secret\ud800"),
        lambda: Sasl.kerberos(host=wrong),
        lambda: zkcoord.connect("localhost", sasl=wrong),
    ):
        with pytest.raises(zkcoord.InvalidArgument, match=r"^sasl") as caught:
            make()
        assert "secret" not in repr(caught.value)


@pytest.mark.unix("Kerberos")
def test_a_keytab_needs_no_kinit_and_the_host_is_the_servers_name(kerberos: ZooKeeper, use: Use) -> None:
    use(KRB5CCNAME="new.cache", KRB5_CLIENT_KTNAME="alice.keytab")
    with connect(kerberos.hosts.replace("127.0.0.1", "localhost"), Sasl.kerberos()) as client:
        assert client.counter("/keytab").add(1, timeout=TIMEOUT) == 1


@pytest.mark.unix("Kerberos")
def test_kerberos_names_what_is_wrong(kerberos: ZooKeeper, digest: ZooKeeper, use: Use) -> None:
    assert "zookeeper/127.0.0.1@ZKCOORD.TEST not found" in refusal(kerberos.hosts, Sasl.kerberos())
    assert "expects DIGEST-MD5" in refusal(digest.hosts, KERBEROS)
    use(KRB5CCNAME="bob.cache")
    assert "refused the Kerberos ticket" in refusal(kerberos.hosts, Sasl.kerberos("other", "localhost"))
    use(KRB5CCNAME="empty.cache")
    assert "No Kerberos credentials" in refusal(kerberos.hosts, KERBEROS)
    use(KRB5_CLIENT_KTNAME="wrong.keytab")
    assert "no ticket for zookeeper/localhost" in refusal(kerberos.hosts, KERBEROS)


@pytest.mark.unix("Kerberos")
def test_a_paused_kdc_costs_no_lock(kit: Kit, kerberos: ZooKeeper, use: Use) -> None:
    pause = 12 if FULL else 1
    with (
        kit.proxy(kerberos.hosts) as proxy,
        zkcoord.connect(
            proxy.address, sasl=KERBEROS, acl="open", session_timeout=SHORT_SESSION_TIMEOUT * 2
        ) as client,
        client.mutex("/paused").acquire(timeout=TIMEOUT) as guard,
    ):
        kerberos.pause_kdc()
        try:
            started = time.monotonic()
            with pytest.raises(zkcoord.ConnectionLost, match="other/localhost: the KDC does not answer"):
                zkcoord.connect(
                    kerberos.hosts,
                    sasl=Sasl.kerberos("other", "localhost"),
                    acl="open",
                    connect_timeout=pause,
                )
            assert time.monotonic() - started < pause + LATENESS
            proxy.cut()
            assert client.counter("/paused-counter").add(1, timeout=TIMEOUT) == 1
            assert guard.is_held
        finally:
            kerberos.pause_kdc(False)


@pytest.mark.unix("Kerberos")
def test_a_ticket_that_is_due_for_a_refresh_still_works_while_the_kdc_is_silent(
    kerberos: ZooKeeper, use: Use
) -> None:
    use(KRB5CCNAME="aging.cache", KRB5_CLIENT_KTNAME="alice.keytab")
    connect(kerberos.hosts, KERBEROS).close()
    # The cache has the time of the refresh as text.
    cache = Path(f"{kerberos.sasl}/aging.cache")
    aged, count = re.subn(rb"(?s)(refresh_time.*?\0\0\0\n)\d{10}", rb"\g<1>1000000000", cache.read_bytes())
    assert count == 1
    cache.write_bytes(aged)
    kerberos.pause_kdc()
    try:
        with zkcoord.connect(kerberos.hosts, sasl=KERBEROS, acl="open") as client:
            assert client.counter("/aging").add(1, timeout=TIMEOUT) == 1
    finally:
        kerberos.pause_kdc(False)


@pytest.mark.unix("Kerberos")
def test_a_missing_kerberos_is_named_with_its_package(digest: ZooKeeper, tmp_path: Path) -> None:
    # The loader stops at a damaged file.
    (tmp_path / "libgssapi_krb5.so.2").touch()
    arguments = ("--hosts", digest.hosts, "counter", "/missing")
    ran = run(None, *arguments, ZKCOORD_SASL="kerberos", LD_LIBRARY_PATH=str(tmp_path))
    assert "install the package libgssapi-krb5-2" in ran.err, ran
    assert (
        run(None, *arguments, ZKCOORD_SASL="digest:alice:alice-secret", LD_LIBRARY_PATH=str(tmp_path)).code
        == 0
    )


@pytest.mark.unix("Kerberos")
def test_the_command_line_logs_in(digest: ZooKeeper, kerberos: ZooKeeper, use: Use, tmp_path: Path) -> None:
    file = tmp_path / "sasl"
    file.write_text("digest:bob:böb-secret\r\n", encoding="utf-8")
    for server, login in [
        (digest, '"digest:alice:alice-secret"\n'),
        (digest, f"@{file}"),
        (kerberos, "kerberos:zookeeper/localhost"),
    ]:
        assert call(None, "--hosts", server.hosts, "counter", "/cli", ZKCOORD_SASL=login) == (0, "0\n", "")
        code = call(None, "--hosts", server.hosts, "--sasl", login, "counter", "/cli").code
        assert code == (64 if "secret" in login else 0)
    for login, code, message in [
        ("", 77, "demands SASL"),
        ("digest:alice:wrong:secret", 77, "the password"),
        ("alice:secret", 64, "must be digest:USER:PASSWORD"),
        ("kerberos:alice:secret", 64, "must be digest:USER:PASSWORD"),
    ]:
        ran = call(None, "--hosts", digest.hosts, "counter", "/cli", ZKCOORD_SASL=login)
        assert (ran.code, message in ran.err, "secret" in ran.err) == (code, True, False), ran


@pytest.mark.unix("supervising a command")
def test_a_command_does_not_inherit_the_password(digest: ZooKeeper) -> None:
    ran = run(
        None,
        "--hosts",
        digest.hosts,
        "lock",
        "--acl",
        "open",
        "/env",
        "--",
        "env",
        ZKCOORD_SASL="digest:alice:alice-secret",
    )
    assert (ran.code, "ZKCOORD_TOKEN" in ran.out, "alice-secret" in ran.out) == (0, True, False)
