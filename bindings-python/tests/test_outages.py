"""What a client reports while it has no connection, and afterwards."""

import logging
import re
import shutil
import signal
import time

import pytest
import zkcoord
from conftest import SHORT_SESSION_TIMEOUT, TIMEOUT, eventually


def timeout_of(call, timeout=0.05):
    with pytest.raises(zkcoord.AcquireTimeout) as caught:
        call(timeout=timeout)
    return caught.value


def test_a_timeout_tells_an_outage_from_a_lock_that_is_taken(proxied):
    holder, waiter = proxied.client(), proxied.client()
    with holder.mutex("/lock").acquire(timeout=TIMEOUT):
        assert timeout_of(waiter.mutex("/lock").acquire, 0).unreachable is False
    proxied.proxy.refuse()
    assert timeout_of(waiter.mutex("/lock").acquire).unreachable is True
    proxied.proxy.refuse(False)


def test_a_client_that_cannot_reconnect_names_the_cause(secure, tmp_path, caplog):
    ca = shutil.copy(secure.tls["ca"], tmp_path / "ca")
    tls = zkcoord.Tls(ca=ca, cert=secure.tls["cert"], key=secure.tls["key"])
    with zkcoord.connect(secure.tls["hosts"], tls=tls, connect_timeout=TIMEOUT) as client:
        shutil.copy(secure.tls["stranger"], ca)
        secure.expire(client.session_id)
        assert eventually(lambda: re.search("WARNING.*could not reconnect.*TLS handshake", caplog.text))
        for call in (client.mutex("/l").acquire, client.counter("/c").increment, client.value("/v").get):
            assert "failed the TLS handshake" in str(timeout_of(call))
        shutil.copy(secure.tls["ca"], ca)
        assert client.value("/missing").get(timeout=TIMEOUT) is None


def test_a_loss_that_the_session_survives_names_the_timeout_that_was_needed(proxied, caplog):
    caplog.set_level(logging.WARNING)
    guard = proxied.client(SHORT_SESSION_TIMEOUT).mutex("/lock").acquire(timeout=TIMEOUT)
    # The server still hears from the client, and keeps its session.
    proxied.proxy.hold_replies()
    assert eventually(lambda: "its locks are lost" in caplog.text)
    assert not guard.is_held
    proxied.proxy.hold_replies(False)
    assert eventually(lambda: "would have kept them" in caplog.text)
    assert int(re.search(r"session timeout of (\d+) s", caplog.text)[1]) > SHORT_SESSION_TIMEOUT
    assert not guard.is_held


@pytest.mark.unix("signals")
def test_a_paused_process_keeps_its_connection(proxied):
    child = proxied.run_python(
        f"import time, zkcoord\nclient = zkcoord.connect({proxied.hosts!r}, session_timeout=20)\n"
        "print('ready', flush=True)\ntime.sleep(7.5)\n"
        "print(client.mutex('/lock').try_acquire() is not None, flush=True)"
    )
    assert child.stdout.readline() == "ready\n"
    child.send_signal(signal.SIGSTOP)
    time.sleep(6)
    before = {frame.connection for frame in proxied.proxy.frames()}
    child.send_signal(signal.SIGCONT)
    assert child.stdout.readline() == "True\n"
    assert {frame.connection for frame in proxied.proxy.frames()} == before


def test_a_new_session_drops_reserved_numbers_because_its_servers_may_be_new(zookeeper, client):
    ids, session = client.counter("/ids").block(100), client.session_id
    assert next(ids) == 1
    zookeeper.expire(session)
    assert eventually(lambda: client.session_id not in (0, session))
    assert next(ids) == 101
