"""key_path, shared_client and Decision.headers."""

import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
import zkcoord
from conftest import REFUSING, TIMEOUT


def test_keys_give_the_paths_of_the_shared_table():
    table = (Path(__file__).parents[2] / "tests/languages/keys.tsv").read_text("utf-8")
    paths = dict(line.split("\t") for line in table.splitlines())
    assert {key: zkcoord.key_path("/keys", key) for key in paths} == paths
    assert zkcoord.key_path("/", -7, "\0", uuid.UUID(int=1)) == "/-7/%00/00000000-0000-0000-0000-000000000001"


@pytest.mark.parametrize("key", ["", None, True, 1.0, b"a", "\ud800", pytest.param("x" * 5000, id="long")])
def test_a_bad_key_is_refused(key):
    with pytest.raises(zkcoord.InvalidArgument, match=r"^key "):
        zkcoord.key_path("/keys", key)


def test_headers_have_whole_seconds_and_no_guesses():
    limits = {"RateLimit-Limit": "5", "RateLimit-Remaining": "2", "RateLimit-Reset": "60"}
    assert zkcoord.Decision(True, 5, 2, 0, 59.1, 60).headers() == limits
    assert zkcoord.Decision(True, 5, 49, 0, 60, 60).headers() == {**limits, "RateLimit-Remaining": "5"}
    refused = {**limits, "RateLimit-Reset": "1", "Retry-After": "1"}
    assert zkcoord.Decision(False, 5, 2, 0.001, 60, 60).headers() == refused
    assert zkcoord.Decision(True, 5, 0, 0, 0, 60, degraded=True).headers() == {}
    assert zkcoord.Decision(False, 5, 0, 1, 1, 60, degraded=True).headers() == {"Retry-After": "1"}


def test_threads_share_a_client_until_it_is_closed(sandbox):
    start = threading.Barrier(8)

    def get(_):
        start.wait()
        return zkcoord.shared_client(sandbox.hosts)

    for count in (1, 2):
        with ThreadPoolExecutor(8) as pool:
            (client,) = set(pool.map(get, range(8)))
        with closing(client):
            assert client.counter("/runs").add(1, timeout=TIMEOUT) == count


def test_a_with_block_leaves_a_shared_client_open(sandbox):
    with closing(zkcoord.shared_client(sandbox.hosts)) as client, client.mutex("/lock") as guard:
        with zkcoord.shared_client(sandbox.hosts) as same:
            assert same is client
            hits = client.striped_counter("/hits", flush_interval=3600)
            hits.add(5)
        guard.check()
        assert sandbox.client().striped_counter("/hits").sum() == 5
    with client:
        pass


def test_equal_arguments_share_a_client_without_waiting_for_a_server():
    def get(password):
        return zkcoord.shared_client(
            REFUSING, sasl=zkcoord.Sasl.digest("ann", password), auth=[("digest", "a:b")], acl="open"
        )

    with closing(get("one")) as one, closing(get("two")) as two:
        assert get("one") is one is not two


@pytest.mark.unix("fork")
@pytest.mark.parametrize("patch", ["monkey.patch_all()", "monkey.patch_all(thread=False)"])
def test_the_greenlets_of_a_forked_worker_share_a_new_client(sandbox, patch):
    pytest.importorskip("gevent")
    process = sandbox.run_python(f"""
        parent = zkcoord.shared_client(hosts)
        guard = parent.mutex("/lock").acquire(timeout={TIMEOUT})
        if os.fork() == 0:
            from gevent import monkey, pool
            {patch}
            clients = set(pool.Group().map(zkcoord.shared_client, [hosts] * 20))
            print(len(clients), clients.pop().counter("/runs").add(1, timeout={TIMEOUT}))
            sys.exit()
        print(os.wait()[1], zkcoord.shared_client(hosts) is parent, len(parent.mutex("/lock").inspect()))
    """)
    assert process.communicate(timeout=3 * TIMEOUT)[0] == "1 1\n0 True 1\n"
