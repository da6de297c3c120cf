"""Tests what tooz's own suite does not ask of the driver. Needs a server in ZKCOORD_HOSTS."""

import gc
import os
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import pytest
import tooz
from tooz import coordination
from zkcoord_testkit import Kit

HOSTS = os.environ["ZKCOORD_HOSTS"]

Start = Callable[..., Any]


@pytest.fixture
def start() -> Iterator[Start]:
    """Starts drivers in one new namespace."""
    namespace, drivers = uuid.uuid4().hex, []

    def start(member: bytes, scheme: str = "zkcoord", user: str = "") -> coordination.CoordinationDriver:
        drivers.append(
            coordination.get_coordinator(f"{scheme}://{user}{HOSTS}?namespace={namespace}", member)
        )
        drivers[-1].start()
        return drivers[-1]

    yield start
    for driver in drivers:
        if driver.is_started:
            driver.stop()


@pytest.mark.parametrize("name", [b"plain", b"with/slash", f"/absolute-{uuid.uuid4()}".encode()])
def test_locks_exclude_those_of_the_kazoo_driver(start: Start, name: bytes) -> None:
    ours, theirs = start(b"a").get_lock(name), start(b"b", "kazoo").get_lock(name)
    for holder, other in [(ours, theirs), (theirs, ours)]:
        with holder:
            assert not other.acquire(blocking=False)


def test_groups_and_leaders_are_shared_with_the_kazoo_driver(start: Start) -> None:
    ours, theirs = start(b"ours"), start(b"theirs", "kazoo")
    ours.join_group_create(b"g", {"port": 1})
    theirs.join_group_create(b"g", {"port": 2})
    elected: list[Any] = []
    for driver in (ours, theirs):
        members = driver.get_members_with_capabilities(b"g").get()
        assert members == {b"ours": {"port": 1}, b"theirs": {"port": 2}}
    for driver in (ours, theirs):
        driver.watch_elected_as_leader(b"g", elected.append)
        driver.run_watchers()
    assert theirs.get_leader(b"g").get() == b"ours"
    assert ours.stand_down_group_leader(b"g")
    theirs.run_watchers()
    assert ours.get_leader(b"g").get() == b"theirs"
    assert [event.member_id for event in elected] == [b"ours", b"theirs"]
    theirs.stop()
    ours.leave_group(b"g").get()
    ours.delete_group(b"g").get()
    assert ours.get_groups().get() == []


def test_a_lock_is_kept_until_its_driver_stops(start: Start) -> None:
    first, lock = start(b"a"), start(b"b").get_lock(b"l")
    assert first.get_lock(b"l").acquire()
    gc.collect()
    assert not lock.acquire(blocking=0.2)
    first.stop()
    assert lock.acquire(blocking=False)


def test_a_lost_lock_says_so_and_does_not_release_the_next_holder(start: Start) -> None:
    driver = start(b"a")
    lock = driver.get_lock(b"l")
    assert lock.acquire()
    lost_token = lock.token
    lock._hold().guard.max_hold(0.001)
    other = threading.Thread(target=lock.acquire)
    other.start()
    other.join()
    assert not lock.is_still_owner()
    assert not lock.release()
    assert lock.is_still_owner()
    assert lock.token > lost_token


def test_a_release_prints_a_loss_that_nobody_has_seen(
    start: Start, capsys: pytest.CaptureFixture[str]
) -> None:
    lock, rival = (start(member).get_lock(b"l") for member in (b"a", b"b"))
    assert lock.acquire()
    lock._hold().guard.max_hold(0.001)
    assert rival.acquire()
    assert not lock.release()
    assert "lost before its release" in capsys.readouterr().err


def test_a_reader_cannot_become_a_writer(start: Start) -> None:
    lock = start(b"a").get_lock(b"l")
    with lock(shared=True):
        assert not lock.acquire(blocking=False)
        with pytest.raises(tooz.ToozError, match="holds it already"):
            lock.acquire()


def test_a_member_that_was_removed_stays_out(start: Start) -> None:
    member, remover = start(b"a"), start(b"a")
    member.join_group_create(b"g")
    remover.leave_group(b"g").get()
    while not remover.get_members(b"g").get():  # until the library has joined again
        pass
    assert member.get_members(b"g").get() == set()
    remover.join_group(b"g").get()


def test_credentials_keep_others_out(start: Start) -> None:
    start(b"a", user="app:secret@").create_group(b"g").get()
    start(b"b", user="app:secret@").join_group(b"g").get()
    with pytest.raises(tooz.ToozError, match="ACL"):
        start(b"c").join_group(b"g").get()


@pytest.mark.parametrize("option", ["timeout=soon", "timeout=-1", "use_ssl=ture", "use_ssl=true&ca=/missing"])
def test_a_bad_option_is_named(option: str) -> None:
    with pytest.raises(tooz.ToozError, match=r"timeout|use_ssl|tls\.ca"):
        coordination.get_coordinator(f"zkcoord://{HOSTS}?{option}", b"a").start()


def test_the_kazoo_driver_keeps_working_in_a_directory_that_ours_created() -> None:
    with Kit() as kit, kit.zookeeper(java_options=["-Dznode.container.checkIntervalMs=100"]) as server:
        drivers = [
            coordination.get_coordinator(f"{it}://{server.hosts}", b"a") for it in ("zkcoord", "kazoo")
        ]
        for driver in drivers:
            driver.start()
        ours, theirs = (driver.get_lock(b"l") for driver in drivers)
        with ours:
            assert not theirs.acquire(blocking=False)
        time.sleep(1)
        assert theirs.acquire(blocking=False)
        for driver in drivers:
            driver.stop()


def test_a_try_waits_for_a_reconnect_within_the_timeout_of_the_url() -> None:
    with Kit() as kit, kit.proxy(HOSTS) as proxy:
        driver = coordination.get_coordinator(f"zkcoord://{proxy.address}?namespace={uuid.uuid4().hex}", b"a")
        driver.start()
        lock = driver.get_lock(b"l")
        for _ in range(2):
            proxy.refuse()
            threading.Timer(3, proxy.refuse, [False]).start()
            assert lock.acquire(blocking=False)
            assert lock.release()
        driver.stop()


def test_a_block_keeps_its_lock_although_another_thread_has_seen_a_lapse() -> None:
    with Kit() as kit, kit.proxy(HOSTS) as proxy:
        namespace = uuid.uuid4().hex
        ours, rival = drivers = [
            coordination.get_coordinator(f"zkcoord://{hosts}?namespace={namespace}&timeout=4", member)
            for hosts, member in [(proxy.address, b"a"), (HOSTS, b"b")]
        ]
        for driver in drivers:
            driver.start()

        def check_health(lock: Any) -> None:
            while lock.is_still_owner():
                time.sleep(0.01)

        with ours.get_lock(b"unseen") as unseen, ours.get_lock(b"l") as lock:
            proxy.hold_replies()
            health = threading.Thread(target=check_health, args=(lock,))
            health.start()
            health.join()
            proxy.hold_replies(False)
            with ours.get_lock(b"renewal"):
                assert unseen.is_still_owner()
            assert not rival.get_lock(b"l").acquire(blocking=1)
        assert rival.get_lock(b"l").acquire(blocking=30)
        for driver in drivers:
            driver.stop()
