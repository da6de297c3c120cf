import inspect
import pickle
from typing import Any

import pytest
import zkcoord
from conftest import REFUSING
from zkcoord import _zkcoord, errors

# The built-in base classes, as documented in docs/troubleshooting.md.
BUILT_IN_BASES = {
    "AcquireTimeout": TimeoutError,
    "ConnectionLost": ConnectionError,
    "SessionExpired": ConnectionError,
    "NotAuthorized": PermissionError,
    "InvalidArgument": ValueError,
    "BadData": ValueError,
    "CounterOverflow": OverflowError,
    "WouldDeadlock": RuntimeError,
    "ClosedError": RuntimeError,
    "ForkedError": RuntimeError,
}


def _classes() -> dict[str, type[zkcoord.ZkcoordError]]:
    found = dict[str, type[zkcoord.ZkcoordError]](inspect.getmembers(errors, inspect.isclass))
    assert found.pop("ZkcoordError") is zkcoord.ZkcoordError
    return found


def test_the_classes_match_the_table_of_the_core() -> None:
    table = {name: code for code, _, name, _ in _zkcoord.error_table()}
    assert {name: made.code for name, made in _classes().items()} == table


def test_every_class_is_exported_with_the_documented_bases() -> None:
    for name, made in _classes().items():
        assert getattr(zkcoord, name) is made
        assert name in zkcoord.__all__
        assert made.__bases__ == (
            (zkcoord.ZkcoordError, BUILT_IN_BASES[name])
            if name in BUILT_IN_BASES
            else (zkcoord.ZkcoordError,)
        )
        assert made.__doc__


def test_errors_keep_their_message_when_pickled() -> None:
    for made in _classes().values():
        copy = pickle.loads(pickle.dumps(made("the message")))
        assert type(copy) is made
        assert (str(copy), copy.code) == ("the message", made.code)


@pytest.mark.parametrize(
    ("options", "name", "kind"),
    [
        ({"session_timeout": "5"}, "session_timeout", "type"),
        ({"session_timeout": -1}, "session_timeout", "range"),
        ({"identity": "\ud800"}, "identity", "value"),
    ],
)
def test_an_invalid_argument_is_described_by_fields(options: dict[str, Any], name: str, kind: str) -> None:
    with pytest.raises(zkcoord.InvalidArgument) as caught:
        zkcoord.connect("zk1", **options)
    assert (caught.value.name, caught.value.value, caught.value.kind) == (name, options[name], kind)
    copy = pickle.loads(pickle.dumps(caught.value))
    assert vars(copy) == vars(caught.value)


def test_the_fields_of_what_the_core_refuses_have_the_units_of_python() -> None:
    with pytest.raises(zkcoord.InvalidArgument, match=r'session_timeout "0.05 s"') as caught:
        zkcoord.connect(REFUSING, session_timeout=0.05)
    assert (caught.value.name, caught.value.value, caught.value.kind) == ("session_timeout", 0.05, "range")


def test_an_error_about_an_object_that_cannot_be_pickled_can_be_pickled() -> None:
    with pytest.raises(zkcoord.InvalidArgument) as caught:
        zkcoord.connect("zk1", identity=lambda: None)  # type: ignore[arg-type]
    assert pickle.loads(pickle.dumps(caught.value)).value.startswith("<function")


def test_an_error_does_not_keep_a_secret() -> None:
    for secret in (7, "user:S3CRET", ("digest", "S3CRET\ud800")):
        with pytest.raises(zkcoord.InvalidArgument) as caught:
            zkcoord.connect("zk1", auth=secret)  # type: ignore[arg-type]
        assert (caught.value.name, caught.value.value) == ("auth", None)
