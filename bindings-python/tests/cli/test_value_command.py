import subprocess

from conftest import TIMEOUT, Sandbox
from zkcoord import Client
from zkcoord_command import call, environment, words


def test_set_get_and_delete(sandbox: Sandbox, client: Client) -> None:
    assert call(sandbox, "value", "/v")[:2] == (1, "")
    for data in ("true", "42", "yes\n", "123\n", "Zürich!", "", "--json"):
        assert call(sandbox, "value", "/v", "set", "--", data) == (0, "", "")
        assert client.value("/v").get().data == data.encode()
        assert call(sandbox, "value", "--json", "/v").json()["data"] == data
    for existed in (True, False):
        assert call(sandbox, "value", "--json", "/v", "delete").json() == {"path": "/v", "deleted": existed}


def test_pipes_carry_the_exact_bytes(sandbox: Sandbox) -> None:
    data = bytes(range(256))
    settings = {"env": environment(sandbox), "timeout": TIMEOUT}
    subprocess.run(words("value", "/v", "set", "-"), input=data, check=True, **settings)
    assert subprocess.check_output(words("value", "/v"), **settings) == data


def test_the_nodes_of_a_withdrawn_job_are_not_listed_as_values(client: Client) -> None:
    with client.once("/job", every=86400).begin() as turn:
        turn.withdraw()
    assert "value" not in [each.kind for each in client.inspect_all("/", recursive=True)]


def test_a_part_of_another_object_needs_force(sandbox: Sandbox, client: Client) -> None:
    client.once("/job").run(lambda: None)
    with client.mutex("/lock").acquire() as guard:
        for path in (guard.node, "/job/record"):
            assert call(sandbox, "value", path, "delete").code == 65
            assert call(sandbox, "value", "--force", path).out
