import shutil
import subprocess
import sys
from pathlib import Path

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


# Resolves the names that begin with zk_, and no other.
RESOLVER = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
int getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **found) {
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    return name && !strncmp(name, "zk_", 3) ? real("127.0.0.1", port, hints, found) : EAI_NONAME;
}
"""


@pytest.mark.skipif(
    sys.platform != "linux" or not shutil.which("cc"), reason="needs LD_PRELOAD and a compiler"
)
def test_a_name_with_an_underscore_works_and_is_verified(secure: ZooKeeper, tmp_path: Path) -> None:
    resolver, tls = str(tmp_path / "resolver.so"), secure.tls
    compiler = ["cc", "-shared", "-fPIC", "-xc", "-", "-o", resolver, "-ldl"]
    subprocess.run(compiler, input=RESOLVER, text=True, check=True)
    read = ["counter", "/n", "--tls-ca", tls["ca"], "--tls-cert", tls["cert"], "--tls-key", tls["key"]]
    right, wrong = (["--hosts", tls["hosts"].replace("localhost", name)] for name in ("zk_1", "zk_2"))
    assert run(None, *read, *right, LD_PRELOAD=resolver) == (0, "0\n", "")
    refused = run(None, *read, *wrong, "--connect-timeout", "3", LD_PRELOAD=resolver)
    assert (refused.code, 'not valid for name "zk_2"' in refused.err) == (69, True), refused
