"""What differs on Windows."""

import subprocess
import sys

import pytest
import zkcoord
from conftest import LATENESS, REFUSING, TIMEOUT
from zkcoord_testkit import ZooKeeper


@pytest.mark.parametrize("command", [["lock"], ["elect"], ["once", "--every=1d"]])
def test_supervising_a_command_is_refused(command: list[str]) -> None:
    words = [sys.executable, "-m", "zkcoord", *command, "--hosts", REFUSING, "/path", "--", "cmd"]
    ran = subprocess.run(words, capture_output=True, text=True, timeout=TIMEOUT)
    assert ran.returncode != 0
    assert "use WSL" in ran.stderr


def test_kerberos_is_refused() -> None:
    with pytest.raises(zkcoord.Unsupported, match="Kerberos needs Linux"):
        zkcoord.connect(REFUSING, sasl=zkcoord.Sasl.kerberos())


def test_the_default_authorities_are_the_certificate_store(
    secure: ZooKeeper, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)
    with pytest.raises(zkcoord.ConnectionLost, match='no authority in "Cert:'):
        zkcoord.connect(secure.tls["hosts"], tls=zkcoord.Tls(), connect_timeout=LATENESS)
