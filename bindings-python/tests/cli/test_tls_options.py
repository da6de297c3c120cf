import pytest
from conftest import Sandbox, encrypted_key
from zkcoord_command import call, run
from zkcoord_testkit import ZooKeeper


def test_tls_options_encrypt_connections(secure: ZooKeeper) -> None:
    sandbox, tls = Sandbox(secure), secure.tls
    hosts = tls["hosts"] + sandbox.root
    known = ["--hosts", hosts, "--tls-ca", tls["ca"], "--tls-cert", tls["cert"], "--tls-key", tls["key"]]
    assert call(sandbox, *known, "counter", "/n", "add") == (0, "1\n", "")
    assert call(sandbox, "counter", *known, "/n") == (0, "1\n", "")
    ran = call(sandbox, *known, "doctor", "/lock")
    assert ran.code == 0, ran
    assert "answers: standalone, ZooKeeper 3." in ran.out
    misnamed = hosts.replace("localhost", "127.0.0.1")
    assert call(sandbox, *known, "--no-verify-hostname", "--hosts", misnamed, "counter", "/n").code == 0
    brief = ["--connect-timeout", "0.3"]
    for wrong in ([*known, "--hosts", misnamed], ["--hosts", hosts, "--tls"], ["--hosts", hosts]):
        assert call(sandbox, *wrong, *brief, "counter", "/n").code == 69
    ran = call(sandbox, "--hosts", hosts, "--tls", *brief, "doctor", "/lock")
    assert ran.code == 1
    assert "fail  server" in ran.out
    ran = call(sandbox, *known, "--tls-key", "/nowhere.pem", "counter", "/n")
    assert (ran.code, "/nowhere" in ran.err) == (64, True), ran


@pytest.mark.unix("supervising a command")
def test_the_password_of_a_key_is_not_passed_on_to_the_command(secure: ZooKeeper) -> None:
    sandbox, tls = Sandbox(secure), secure.tls
    known = ["--hosts", tls["hosts"] + sandbox.root, "--tls-ca", tls["ca"], "--tls-cert", tls["cert"]]
    known += ["--tls-key", encrypted_key(secure)]
    assert (
        "answers: standalone"
        in call(sandbox, *known, "doctor", "/lock", ZKCOORD_TLS_KEY_PASSWORD="secret").out
    )
    assert "set tls.key_password" in call(sandbox, *known, "doctor", "/lock").err
    ran = run(sandbox, *known, "lock", "/lock", "--", "env", ZKCOORD_TLS_KEY_PASSWORD="secret\n")
    assert (ran.code, "KEY_PASSWORD" in ran.out) == (0, False), ran.err
