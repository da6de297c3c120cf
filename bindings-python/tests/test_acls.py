"""Every node has the ACL that the user chose. One that only short-lived nodes have can keep a server from starting."""

import os
import subprocess
import time
from contextlib import ExitStack, contextmanager, suppress

import pytest
import zkcoord
from conftest import FULL, SESSION_TIMEOUT, TIMEOUT, eventually
from kazoo.client import KazooClient
from kazoo.exceptions import NoNodeError
from kazoo.security import ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, make_digest_acl
from zkcoord.testing import ZooKeeper

AUTH = [("digest", "owner:secret")]
CREATOR = [make_digest_acl("owner", "secret", all=True)]
ACLS = {"open": OPEN_ACL_UNSAFE, "creator": CREATOR, "read": CREATOR + READ_ACL_UNSAFE}


@contextmanager
def administrator(hosts):
    admin = KazooClient(hosts, timeout=SESSION_TIMEOUT, auth_data=AUTH)
    admin.start(TIMEOUT)
    try:
        yield admin
    finally:
        admin.stop()
        admin.close()


def acls_below(admin, parent):
    for name in admin.get_children(parent):
        path = f"{parent.rstrip('/')}/{name}"
        # The server removes empty directories meanwhile.
        with suppress(NoNodeError):
            yield path, admin.get_acls(path)[0]
            yield from acls_below(admin, path)


@pytest.mark.parametrize("acl", ACLS)
def test_every_recipe_gives_its_nodes_exactly_the_chosen_acl(sandbox, acl):
    with ExitStack() as stack:
        keep = stack.enter_context
        admin = keep(administrator(sandbox.hosts))
        client = keep(zkcoord.connect(sandbox.hosts, session_timeout=SESSION_TIMEOUT, auth=AUTH, acl=acl))
        guard = keep(client.mutex("/mutex/a"))
        keep(client.reentrant_mutex("/reentrant/a"))
        keep(client.rw_lock("/rw/a").read)
        keep(client.semaphore("/semaphore/a", 2))
        keep(client.multi_mutex(["/multi/a", "/multi/b"]))
        keep(client.group("/group/a").join("web-1"))
        client.counter("/counter/a").add(1)
        striped = client.striped_counter("/striped/a")
        striped.add(1)
        striped.flush()
        client.window_counter("/window/a", window=600).add(1)
        client.rate_limiter("/limiter/a", permits=5, per=600).acquire()
        client.miss_guard("/misses/a").load("key", lambda *_: None)
        client.once("/job/a", every=600).run(lambda: None)
        guard.create("/guarded", b"1")
        client.mutex("/value/a").acquire().release()
        client.value("/value/a").delete()
        client.value("/value/a").set(b"1")
        shards, found = client.shards("/shards/a", count=1), {}

        def inspect(*_):
            found.update(acls_below(admin, "/"))
            shards.leave()

        client.election("/election/a").run(lambda _: shards.run(inspect))

    assert len({path.split("/")[1] for path in found}) == 16
    assert {path: entries for path, entries in found.items() if entries != ACLS[acl]} == {}


@pytest.mark.parametrize("acl", ACLS)
def test_a_directory_with_the_extra_entry_of_0_1_3_is_used_deleted_and_swept(sandbox, acl):
    with (
        administrator(sandbox.hosts) as admin,
        zkcoord.connect(sandbox.hosts, session_timeout=SESSION_TIMEOUT, auth=AUTH, acl=acl) as client,
    ):
        for path in ("/deleted", "/swept"):
            admin.create(path, acl=[*ACLS[acl], ACL(0, ACLS[acl][-1].id)])
            client.mutex(path).acquire().release()
        assert client.value("/deleted").delete()
        assert client.sweep("/", empty_directories=True).deleted == 1
        assert admin.get_children("/") == []


@pytest.mark.slow
@pytest.mark.unix("zkcoord.testing.ZooKeeper")
@pytest.mark.skipif(not FULL, reason="long")
def test_a_server_restarts_from_a_snapshot_during_which_a_lock_was_taken(tmp_path):
    nodes, size = 40, 900_000
    # Compression makes a small snapshot take as long as a large one.
    settings = {"dataDir": str(tmp_path), "snapCount": "400", "snapshot.compression.method": "gz"}

    def snapshots():
        return [file for file in tmp_path.glob("*/snapshot.*") if file.stat().st_size > 10_000]

    with ZooKeeper(properties=settings) as server:
        # A snapshot reaches /b after /a.
        hosts = f"{server.hosts}/b"
        with (
            administrator(server.hosts) as admin,
            zkcoord.connect(hosts, session_timeout=SESSION_TIMEOUT) as client,
        ):
            # The server forgets the ACL of the directory, and gives it a new number at its next use.
            client.mutex("/report").acquire().release()
            admin.delete("/b/report", recursive=True)
            for number in range(nodes):
                admin.create(f"/a/{number}", os.urandom(size), makepath=True)
            while not snapshots():
                admin.set("/a", b"")
                time.sleep(0.01)
            [snapshot] = snapshots()
            with client.mutex("/report"):
                assert snapshot.stat().st_size < nodes * size, "the snapshot ended too early"
                assert eventually(lambda: subprocess.call(["gzip", "--test", "--quiet", snapshot]) == 0)
        server.stop()
        server.start()
        with zkcoord.connect(hosts) as client, client.mutex("/report").acquire(timeout=TIMEOUT) as guard:
            assert guard.is_held
