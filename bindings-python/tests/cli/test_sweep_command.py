from conftest import Sandbox
from zkcoord import Client
from zkcoord_command import call


def test_a_dry_run_counts_what_the_sweep_deletes(sandbox: Sandbox, client: Client) -> None:
    client.once("/jobs", key="a").run(dict)
    assert call(sandbox, "sweep", "--json", "/jobs").json()["deleted"] == 0
    counted = call(sandbox, "sweep", "--json", "-n", "--once-older-than", "0", "/jobs").json()
    assert (counted["path"], counted["dry_run"], counted["once_keys"]) == ("/jobs", True, 1)
    assert counted["paths"] == ["/jobs/key=a"]
    assert call(sandbox, "sweep", "-n", "--once-older-than", "0", "/jobs").out.endswith("\n/jobs/key=a\n")
    ran = call(sandbox, "sweep", "--once-older-than", "0", "/jobs")
    summary, keys = ran.out.splitlines()
    assert (ran.code, ran.err, keys.strip()) == (0, "", "1  keys of jobs")
    assert summary.endswith("deleted 1")
    assert call(sandbox, "sweep", "/none").out == "there is no node at /none\n"
