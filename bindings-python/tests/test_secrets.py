"""No secret is in an error, or in the variables of zkcoord's frames, which error trackers record."""

import asyncio
import signal
import traceback
from contextlib import closing

import pytest
import zkcoord
from conftest import REFUSING
from zkcoord import Sasl, Tls, aio, diagnostics
from zkcoord._interpreter.success import JobStart

SECRET = "hunter2"
KEY = f"-----BEGIN PRIVATE KEY-----\n{SECRET}\n-----END PRIVATE KEY-----\n"


def assert_hidden(error):
    while error is not None:
        assert SECRET not in repr([str(error), error.args, vars(error)])
        for frame, _ in traceback.walk_tb(error.__traceback__):
            if frame.f_globals["__name__"] != __name__:
                assert SECRET not in repr(frame.f_locals), frame
        error = error.__cause__ or error.__context__


def connect_in_loop(hosts, **options):
    async def connect():
        await aio.connect(hosts, **options)

    asyncio.run(connect())


CONNECTS = [zkcoord.connect, connect_in_loop, diagnostics.connect_to_inspect]
VALID = {"auth": ("digest", f"ann:{SECRET}"), "sasl": Sasl.digest("ann", SECRET), "acl": "creator"}
MISTAKES = [
    {"session_timeout": -1, **VALID},
    {**VALID, "acl": "nobody", "tls": Tls(key_password=SECRET)},
    {**VALID, "acl": None},
    {"password": SECRET},
    {"auth": f"ann:{SECRET}"},
    {"auth": [("digest", f"ann:{SECRET}"), ("digest", 5)]},
    {"auth": ("digest", f"ann:{SECRET}\ud800")},
    {"sasl": ("ann", SECRET)},
    {"sasl": Sasl.digest(f'"{SECRET}', "ann")},
    {"tls": {"key_password": SECRET}},
    {"tls": Tls(cert=KEY, key=KEY, key_password=SECRET)},
    {"hosts": f"ann:{SECRET}@{REFUSING}"},
    {"hosts": {"password": SECRET}},
]


@pytest.mark.parametrize("connect", [*CONNECTS, zkcoord.shared_client, aio.shared_client])
def test_an_invalid_argument_shows_no_secret(connect):
    for mistake in MISTAKES:
        with pytest.raises((zkcoord.InvalidArgument, TypeError)) as raised:
            connect(**{"hosts": REFUSING, **mistake})
        assert_hidden(raised.value)


@pytest.mark.parametrize("connect", CONNECTS)
def test_a_failure_to_connect_shows_no_secret(connect):
    with pytest.raises(zkcoord.ConnectionLost) as raised:
        connect(REFUSING, connect_timeout=0.05, **VALID)
    assert_hidden(raised.value)


@pytest.mark.parametrize(
    "make",
    [
        lambda: Sasl.digest(5, SECRET),
        lambda: Sasl.digest("ann", SECRET.encode()),
        lambda: Sasl.digest("ann", f"{SECRET}\ud800"),
        lambda: Tls(ca=5, key=KEY, key_password=SECRET),
        lambda: Tls(key=KEY.encode()),
        lambda: Tls(key=f"{KEY}\ud800"),
        lambda: Tls(key_password=[SECRET]),
    ],
)
def test_a_malformed_secret_is_not_shown(make):
    with pytest.raises(zkcoord.InvalidArgument) as raised:
        make()
    assert_hidden(raised.value)


def test_objects_show_no_secret():
    with closing(zkcoord.connect(REFUSING, wait=False, **VALID)) as client:
        assert SECRET not in repr(
            [client, vars(client), VALID["sasl"], Tls(cert=KEY, key=KEY, key_password=SECRET)]
        )


@pytest.mark.unix("signals")
def test_a_signal_shows_no_secret_and_still_counts_as_a_shutdown():
    def stop(number, frame):
        raise SystemExit(0)

    class Interrupting(float):
        def __float__(self):
            signal.raise_signal(signal.SIGTERM)

    previous = signal.signal(signal.SIGTERM, stop)
    try:
        with pytest.raises(SystemExit) as raised:
            zkcoord.connect(REFUSING, connect_timeout=Interrupting(), **VALID)
        assert JobStart().is_shutdown(raised.value)
    finally:
        signal.signal(signal.SIGTERM, previous)
    assert_hidden(raised.value)
