import json
import signal
import socket
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest
import zkcoord
from conftest import TIMEOUT, Background, Proxied, Sandbox, eventually
from kazoo.client import KazooClient
from zkcoord import Client
from zkcoord_command import Running, call

pytestmark = pytest.mark.slow

# No proxy of the environment must get the requests.
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def figures(text: str) -> dict[str, float]:
    lines = [line.removeprefix("zkcoord_").rpartition(" ") for line in text.splitlines() if line[0] != "#"]
    found = {series: float(value) for series, _, value in lines}
    assert len(found) == len(lines), "a series is there twice"
    return found


def of_object(text: str, kind: str, path: str) -> dict[str, float]:
    labels = f'{{kind="{kind}",path="{path}"}}'
    own = {series: value for series, value in figures(text).items() if series.endswith(labels)}
    return {series.removeprefix("object_").removesuffix(labels): value for series, value in own.items()}


def scrape(url: str) -> str:
    with OPENER.open(url, timeout=TIMEOUT) as response:
        assert response.headers["Content-Type"] == "text/plain; version=0.0.4; charset=utf-8"
        return str(response.read().decode())


@pytest.fixture
def kazoo(sandbox: Sandbox) -> Iterator[KazooClient]:
    kazoo = KazooClient(sandbox.hosts, timeout=TIMEOUT)
    kazoo.start(TIMEOUT)
    yield kazoo
    kazoo.stop()
    kazoo.close()


def test_a_lock_of_kazoo_is_reported(sandbox: Sandbox, client: Client, kazoo: KazooClient) -> None:
    lock, mutex = kazoo.Lock("/locks/a"), client.mutex("/locks/a", scheme="kazoo")
    with lock:
        pass
    with lock, kazoo.Semaphore("/locks/gpus", max_leases=3):
        waiter = Background(lambda: mutex.acquire(timeout=TIMEOUT).release())
        sandbox.await_children("/locks/a", 2)
        queued, before = mutex.inspect()[0].waiting_since.timestamp(), time.time()
        ran = call(sandbox, "metrics", "/locks", "/locks/a", "/locks", "/none")
        used = client.access("/locks/a").next_number
    waiter.finish()
    assert (ran.code, ran.err) == (0, "")
    found = of_object(ran.out, "mutex", "/locks/a")
    assert before - 0.001 <= queued + found.pop("holder_age_seconds") <= time.time()
    assert found == {
        "holders": 1,
        "waiters": 1,
        "holder_timestamp_seconds": queued,
        "sequence_numbers_used": used,
    }
    assert of_object(ran.out, "semaphore", "/locks/gpus")["holders"] == 1
    expected = {"up": 1, 'scan_objects{path="/locks"}': 2, 'scan_objects{path="/none"}': 0}
    assert expected.items() <= figures(ran.out).items()


def test_holders_are_counted_for_each_kind(sandbox: Sandbox, client: Client) -> None:
    with (
        client.rw_lock("/rw").read,
        sandbox.client().rw_lock("/rw").read,
        client.semaphore("/gpus", permits=5).acquire(permits=3),
    ):
        out = call(sandbox, "metrics", "/").out
    for kind, path, holders in (("rw_lock", "/rw", 2), ("semaphore", "/gpus", 3)):
        found = of_object(out, kind, path)
        assert (found["holders"], found["waiters"], found["sequence_numbers_used"]) == (holders, 0, holders)


def test_members_are_counted(sandbox: Sandbox, client: Client, kazoo: KazooClient) -> None:
    kazoo.Party("/party", "a").join()
    with client.group("/web").join("a"), client.group("/web").join("b"):
        out = call(sandbox, "metrics", "/").out
    assert of_object(out, "group", "/party") == {"members": 1}
    assert of_object(out, "group", "/web") == {"members": 2}


def test_the_workers_of_shards_are_counted(sandbox: Sandbox, client: Client) -> None:
    shards = client.shards("/parts", count=2)
    worker = Background(lambda: shards.run(lambda _, guard: guard.lost.wait()))
    assert eventually(lambda: len(shards.owners()) == 2)
    out = call(sandbox, "metrics", "/").out
    shards.leave()
    worker.finish()
    assert of_object(out, "shards", "/parts") == {"members": 1, "waiters": 0}


def test_the_holder_of_a_shard_is_reported_while_it_keeps_a_worker_waiting(
    sandbox: Sandbox, client: Client
) -> None:
    shards = client.shards("/parts", count=3)
    # The worker gets only the first shard.
    with (
        sandbox.client().mutex("/parts/locks/2", identity="older").acquire() as older,
        sandbox.client().mutex("/parts/locks/1", identity="newer"),
    ):
        worker = Background(lambda: shards.run(lambda _, guard: guard.lost.wait()))
        for shard, contenders in enumerate((1, 2, 2)):
            sandbox.await_children(f"/parts/locks/{shard}", contenders)
        queued = client.mutex("/parts/locks/2").inspect()[0].waiting_since.timestamp()
        found = of_object(call(sandbox, "metrics", "/").out, "shards", "/parts")
        assert (found["waiters"], found["holder_timestamp_seconds"]) == (2, queued)
        for arguments in (["-r", "/"], ["/"], ["/parts"]):
            (listed,) = call(sandbox, "ls", "--json", *arguments).json()["objects"]
            assert (listed["kind"], listed["holder"], listed["waiters"]) == ("shards", "older", 2)
        older.release()
        sandbox.await_children("/parts/locks/2", 1)
        assert [(each.holder, each.waiters) for each in client.inspect_all("/")] == [("newer", 1)]
    shards.leave()
    worker.finish()


def test_callers_that_have_left_have_used_sequence_numbers(sandbox: Sandbox, client: Client) -> None:
    rival = sandbox.client().mutex("/a")
    with client.mutex("/a"):
        for _ in range(3):
            assert rival.try_acquire() is None
            sandbox.await_children("/a", 1)
        found = of_object(call(sandbox, "metrics", "/").out, "mutex", "/a")
    assert (found["waiters"], found["sequence_numbers_used"]) == (0, 4)


@pytest.mark.parametrize(("number", "used"), [("2000000000", 2_000_000_001), ("-2147483648", 2**31 - 1)])
def test_high_sequence_numbers_are_reported(sandbox: Sandbox, number: str, used: int) -> None:
    for digit in "01":
        sandbox.observer.create_all(f"{sandbox.root}/a/{digit * 32}__lock__{number}")
    assert of_object(call(sandbox, "metrics", "/a").out, "mutex", "/a")["sequence_numbers_used"] == used


def test_jobs_and_counters_are_reported(sandbox: Sandbox, client: Client) -> None:
    done = client.once("/done", every=86400)
    done.run(lambda: None)
    with pytest.raises(ZeroDivisionError):
        client.once("/failed", every=86400).run(lambda: 1 / 0)
    client.counter('/a "b" \\ü').add(-(2**63))
    striped = client.striped_counter("/striped")
    striped.add(7)
    striped.flush()
    with client.once("/running").begin():
        out = call(sandbox, "metrics", "/").out
    ended = done.status().last_success
    assert ended
    idle = {"holders": 0, "waiters": 0, "paused": 0, "given_up": 0}
    expected = {**idle, "overdue": 0, "last_success_timestamp_seconds": ended.timestamp()}
    assert of_object(out, "once", "/done") == expected
    assert of_object(out, "once", "/failed") == {**idle, "overdue": 1}
    assert of_object(out, "once", "/running")["holders"] == 1
    assert 'zkcoord_object_value{kind="counter",path="/a \\"b\\" \\\\ü"} -9223372036854775808\n' in out
    labels = {"kind": "striped_counter", "path": "/striped"}
    found = call(sandbox, "metrics", "--json", "/striped").json()["metrics"]
    assert {"name": "zkcoord_object_value", "labels": labels, "value": 7} in found


def test_the_least_important_objects_are_omitted(sandbox: Sandbox, client: Client) -> None:
    for name in "abc":
        client.counter(f"/counters/{name}").add(1)
    client.once("/job", key="today").run(lambda: None)
    client.once("/nightly", every=86400).run(lambda: None)
    with client.mutex("/alone"), client.mutex("/contended"):
        waiter = Background(lambda: sandbox.client().mutex("/contended").acquire(timeout=TIMEOUT).release())
        sandbox.await_children("/contended", 2)
        order = ["/counters/c", "/nightly", "/contended", "/alone", "/counters/a"]
        for most in (1, 3, 5):
            found = call(sandbox, "metrics", "--json", "--max-objects", str(most), "/", "/counters/c").json()
            paths = [each["labels"]["path"] for each in found["metrics"] if "kind" in each["labels"]]
            assert list(dict.fromkeys(paths)) == order[:most]
            assert {"name": "zkcoord_scan_omitted_objects", "labels": {}, "value": 7 - most} in found[
                "metrics"
            ]
    waiter.finish()


def test_an_unreadable_object_hides_no_other(sandbox: Sandbox, client: Client) -> None:
    client.counter("/open").add(1)
    client.once("/job").run(lambda: None)
    sandbox.observer.set(f"{sandbox.root}/job/record", b"once 9\n")
    with zkcoord.connect(sandbox.hosts, auth=("digest", "owner:secret"), acl="creator") as owner:
        owner.counter("/private").add(1)
        ran = call(sandbox, "metrics", "/")
    assert (ran.code, figures(ran.out)["scan_unreadable_objects"]) == (0, 2)
    assert of_object(ran.out, "counter", "/open") == {"value": 1}
    assert "/private: this client may not read it" in ran.err
    assert "written by a newer zkcoord" in ran.err


def test_without_servers_only_that_is_printed(proxied: Proxied) -> None:
    proxied.proxy.refuse()
    ran = call(proxied, "metrics", "--timeout", "0.3", "/")
    assert (ran.code, figures(ran.out)) == (69, {"up": 0})
    assert proxied.proxy.address in ran.err


@pytest.mark.unix("signals")
def test_a_server_reports_an_outage_and_its_end(proxied: Proxied) -> None:
    proxied.observer.create(f"{proxied.root}/runs", b"42")
    proxied.proxy.refuse()
    running = Running(proxied, "metrics", "--json", "--port", "0", "--timeout", "1", "/")
    url = json.loads(running.line())["url"]
    address = urlsplit(url)
    assert address.hostname == "127.0.0.1"
    with socket.create_connection(("127.0.0.1", address.port or 0)):  # stays silent
        assert figures(scrape(url)) == {"up": 0}
    proxied.proxy.refuse(False)
    assert eventually(lambda: of_object(scrape(url), "counter", "/runs") == {"value": 42})
    proxied.proxy.stall()
    assert figures(scrape(url)) == {"up": 0}
    proxied.proxy.stall(False)
    with pytest.raises(urllib.error.HTTPError, match="404") as refused:
        scrape(url.removesuffix("metrics"))
    refused.value.close()
    taken = call(proxied, "metrics", "--port", str(address.port), "/")
    assert (taken.code, taken.out) == (69, "")
    assert f"port {address.port} of 127.0.0.1: Address already in use" in taken.err
    running.signal(signal.SIGTERM)
    ran = running.finish()
    assert ran.code == 128 + signal.SIGTERM
    events = [json.loads(line)["event"] for line in ran.err.splitlines()]
    assert [event for event in events if event != "warning"] == ["unanswered", "answered", "unanswered"]


def test_a_server_says_why_it_cannot_connect(proxied: Proxied) -> None:
    proxied.proxy.refuse()
    running = Running(proxied, "metrics", "--json", "--port", "0", "--connect-timeout", "1", "/")
    assert proxied.proxy.address in running.await_event("warning")["message"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([], "required: PATH"),
        (["/a", "b"], 'path "b": must start with "/"'),
        (["--port", "0", "/a", "b"], 'path "b": must start with "/"'),
        (["--port", "65536", "/a"], "from 0 to 65535: '65536'"),
        (["--address", "127.0.0.1", "/a"], "--address needs --port"),
        (["--timeout", "0", "/a"], "must be more than 0"),
    ],
)
def test_invalid_usage_is_reported(sandbox: Sandbox, arguments: list[str], message: str) -> None:
    code, out, err = call(sandbox, "metrics", *arguments)
    assert (code, out) == (64, ""), err
    assert message in err
