import itertools
import socket
import socketserver
import threading

import pytest
import zkcoord
from conftest import REFUSING, Sandbox, eventually
from zkcoord import Client
from zkcoord_command import Ran, call
from zkcoord_testkit import Kit


def _checks(ran: Ran) -> dict[str, dict[str, str]]:
    found = ran.json()
    assert set(found) == {"path", "status", "checks"}
    for check in found["checks"]:
        assert set(check) == {"name", "status", "message", "advice"}
        assert check["status"] in ("ok", "warn", "fail")
        assert check["status"] != "fail" or check["advice"]
    return {check["name"]: check for check in found["checks"]}


def test_a_healthy_lock_passes_and_is_not_changed(sandbox: Sandbox, client: Client) -> None:
    with client.mutex("/lock") as guard:
        before = sandbox.observer.exists(sandbox.root + "/lock")
        ran = call(sandbox, "doctor", "--json", "/lock")
        checks = _checks(ran)
        assert sandbox.observer.exists(sandbox.root + "/lock") == before
        guard.check()
    assert (ran.code, ran.err, ran.json()["path"]) == (0, "", "/lock")
    assert set(checks) == {"server", "ensemble", "session", "round trip", "permissions", "queue", "numbers"}
    assert ran.json()["status"] == "warn"
    # A loaded machine may have slow round trips.
    assert {name for name, check in checks.items() if check["status"] != "ok"} - {"round trip"} == {
        "ensemble"
    }
    assert checks["ensemble"]["advice"] == "run three or five servers in production"
    assert "standalone, ZooKeeper 3." in checks["server"]["message"]
    assert checks["numbers"]["message"] == "1 of 2,147,483,647 sequence numbers used"


@pytest.mark.parametrize(
    ("modes", "server", "ensemble"),
    [
        (["follower"], "ok", "ok"),
        (["leader", "follower", None], "warn", "ok"),
        (["leader", "follower", "standalone"], "ok", "fail"),
        (["read-only"], "ok", "fail"),
    ],
)
def test_one_address_may_lead_to_several_servers(modes: list[str | None], server: str, ensemble: str) -> None:
    rotation = itertools.cycle(modes)

    def answer(connection: socket.socket, *_: object) -> None:
        if connection.recv(4096) == b"srvr" and (mode := next(rotation)):
            connection.sendall(f"Mode: {mode}\n".encode())

    with socketserver.TCPServer(("127.0.0.1", 0), answer) as balancer:
        balancer.socket.listen(32)
        threading.Thread(target=balancer.serve_forever, args=[0.01], daemon=True).start()
        hosts = f"127.0.0.1:{balancer.server_address[1]}"
        checks = _checks(call(None, "--hosts", hosts, "--connect-timeout", "0.1", "doctor", "--json", "/l"))
        balancer.shutdown()
    assert (checks["server"]["status"], checks["ensemble"]["status"]) == (server, ensemble)


def test_text_output_has_advice(sandbox: Sandbox) -> None:
    ran = call(sandbox, "doctor", "/nothing/there")
    assert (ran.code, ran.err) == (0, "")
    assert f"ok    server       {sandbox.zookeeper.hosts} answers" in ran.out
    assert "may list, create and delete nodes in / (/nothing/there does not exist yet)" in ran.out
    assert "\n                   run three or five servers" in ran.out
    assert sandbox.children("") == []


def test_refusals_by_an_acl_are_reported(sandbox: Sandbox) -> None:
    owner = zkcoord.connect(sandbox.hosts, auth=("digest", "owner:secret"), acl="read")
    with owner, owner.mutex("/lock"):
        ran = call(sandbox, "doctor", "--json", "/lock")
        permissions = _checks(ran)["permissions"]
        assert (ran.code, ran.json()["status"], permissions["status"]) == (1, "fail", "fail")
        assert "creating a node in /lock: the ACL does not allow it; check auth" in permissions["message"]
        assert "--auth" in permissions["advice"]
        assert call(sandbox, "doctor", "/lock", ZKCOORD_AUTH="digest:owner:secret").code == 0


def test_unreachable_servers_are_reported(sandbox: Sandbox) -> None:
    hosts = f"{REFUSING},{sandbox.hosts}"
    ran = call(sandbox, "--hosts", hosts, "doctor", "/lock")
    assert ran.code == 0
    assert f"warn  server       {REFUSING}: Connection refused" in ran.out
    ran = call(None, "--hosts", REFUSING, "--connect-timeout", "0.2", "doctor", "--json", "/lock")
    checks = _checks(ran)
    assert (ran.code, set(checks)) == (1, {"server", "session"})
    assert checks["server"]["status"] == checks["session"]["status"] == "fail"


def test_a_session_timeout_that_was_not_granted_is_a_warning(sandbox: Sandbox) -> None:
    ran = call(sandbox, "--session-timeout", "100", "doctor", "--json", "/lock")
    session = _checks(ran)["session"]
    assert session["status"] == "warn"
    assert "requested a timeout of 100 s, granted 60 s" in session["message"]


def test_mixed_libraries_and_exhausted_numbers_are_warnings(sandbox: Sandbox) -> None:
    sandbox.observer.create_all(sandbox.root + "/lock")
    for name in (
        "_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3b-lock-0000000001",
        "a__lock__0000000002",
        "_c_6b2ff3c8-0a5b-4f4c-9d39-0b1f0d1e2a3c-lock-2147483600",
    ):
        sandbox.observer.create(f"{sandbox.root}/lock/{name}", b"somebody")
    ran = call(sandbox, "doctor", "/lock")
    assert ran.code == 0
    assert "warn  queue        Curator's mutex and kazoo's Lock do not see each other" in ran.out
    assert "warn  queue        The directory's numbers are running out" in ran.out


def test_credentials_in_hosts_are_not_taken_for_a_server() -> None:
    ran = call(None, "--hosts", f"user:12/S3CRET@{REFUSING}", "doctor", "/lock")
    assert (ran.code, ran.out) == (64, "")
    assert "must not contain credentials" in ran.err
    assert "S3CRET" not in ran.err


def test_the_session_timeout_that_survives_a_silent_leader_is_named(kit: Kit) -> None:
    with kit.zookeeper(nodes=2, tick_ms=1000, properties={"syncLimit": "7"}) as servers:
        short, enough = (
            _checks(
                call(None, "--hosts", servers.hosts, "--session-timeout", timeout, "doctor", "--json", "/l")
            )
            for timeout in ("20", "24")
        )
    assert (short["failover"]["status"], enough["failover"]["status"]) == ("warn", "ok")
    assert "session timeout of 24 s" in short["failover"]["advice"]


@pytest.mark.slow
@pytest.mark.unix("pausing a server")
def test_a_server_that_is_frozen_or_has_no_quorum_is_named(kit: Kit) -> None:
    with kit.zookeeper(nodes=3, tick_ms=2000) as servers:
        leader = servers.leader()
        frozen, last = (node for node in range(3) if node != leader)
        servers.pause(frozen)
        ran = call(None, "--hosts", servers.hosts, "doctor", "/lock")
        assert ran.code == 0
        assert f"warn  server       {servers.host(frozen)} is silent" in ran.out
        assert "warn  ensemble     2 of 3 addresses" in ran.out
        servers.kill(frozen)
        servers.kill(leader)
        assert eventually(lambda: servers.mode(last) is None)
        ran = call(None, "--hosts", servers.hosts, "--connect-timeout", "0.2", "doctor", "/lock")
        assert ran.code == 1
        assert f"warn  server       {servers.host(last)} serves no requests: it has no quorum" in ran.out
        assert not any(line.startswith("ok") for line in ran.out.splitlines())


@pytest.mark.parametrize("response", [b"", b"HTTP/1.1 400 Bad Request\r\n", b"Mode: read-only\n"])
def test_an_address_that_shows_no_quorum_is_named(response: bytes) -> None:
    def answer(connection: socket.socket, *_: object) -> None:
        if connection.recv(4096) == b"srvr":
            connection.sendall(response)

    with socketserver.TCPServer(("127.0.0.1", 0), answer) as server:
        server.socket.listen(32)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        address = f"127.0.0.1:{server.server_address[1]}"
        ran = call(None, "--hosts", f"{address},{REFUSING}", "--connect-timeout", "0.1", "doctor", "/lock")
        server.shutdown()
    assert any(line.startswith("warn") and address in line for line in ran.out.splitlines())
