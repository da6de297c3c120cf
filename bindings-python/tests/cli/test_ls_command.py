from conftest import Sandbox
from zkcoord import Client
from zkcoord_command import call


def test_objects_are_listed_with_their_holders(sandbox: Sandbox, client: Client) -> None:
    client.counter("/app/runs").add(42)
    with client.mutex("/app/report"):
        ran = call(sandbox, "ls", "-r", "/")
        header, mutex, counter = (line.split() for line in ran.out.splitlines())
        assert (ran.code, ran.err, header[:2]) == (0, "", ["KIND", "PATH"])
        assert mutex[:2] == ["mutex", "/app/report"]
        assert counter == ["counter", "/app/runs", "-", "-", "0", "42"]
        found = call(sandbox, "ls", "--json", "/").json()
    assert found["path"] == "/"
    assert [(each["kind"], each["path"]) for each in found["objects"]] == [("directory", "/app")]
    assert call(sandbox, "ls", "/none").out == "there is no lock, counter or other object at or below /none\n"


def test_each_time_is_named(sandbox: Sandbox, client: Client) -> None:
    with client.once("/job").begin(), client.mutex("/lock"):
        rows = [line.split() for line in call(sandbox, "ls", "/").out.splitlines()]
    assert [row[3] for row in rows] == ["TIME", "began", "queued"]


def test_the_parent_of_locks_points_to_ls(sandbox: Sandbox, client: Client) -> None:
    with client.mutex("/locks/report"):
        assert "`zkcoord ls /locks`" in call(sandbox, "inspect", "/locks").out
