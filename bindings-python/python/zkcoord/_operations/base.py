"""The base classes of a client and of everything that it makes."""

from __future__ import annotations

from typing import Generic, NoReturn, Protocol, Self, TypeVar

from zkcoord import _zkcoord
from zkcoord._operations.advice import ObjectAdvice
from zkcoord._runtime.spans import Subject
from zkcoord.stats import HoldStats, WaitStats

_Native = TypeVar("_Native")


def public_name(thing: object) -> str:
    """Returns the qualified name of an object's class, as imported from the package and not from its module."""
    kind = type(thing)
    return f"{kind.__module__.rpartition('.')[0]}.{kind.__name__}"


class PublicObject(ObjectAdvice):
    """The base of objects that belong to a session: of no use in another process, and never there twice in this one."""

    def __reduce_ex__(self, protocol: object) -> NoReturn:
        advice = "it belongs to a session of this process; pass the path, and connect where it is used"
        raise TypeError(f"{public_name(self)} cannot be pickled or copied: {advice}")


class Recipe(PublicObject, Generic[_Native]):
    """A native object, the client, which must not be closed while the recipe is in use, and a name for ``repr()``.

    A lock also has the subject of its spans.
    """

    def __init__(self, native: _Native, client: object, name: str, subject: Subject = ("", None, "")) -> None:
        super().__init__()
        self._native = native
        self._client = client
        self._name = name
        self._subject = subject

    def __copy__(self) -> Self:
        return self  # a shallow copy would share all its state

    def __repr__(self) -> str:
        return f"<{public_name(self)} {self._name}>"


class _HasStats(Protocol):
    def stats(self) -> _zkcoord._Fields: ...


_NativeWithStats = TypeVar("_NativeWithStats", bound=_HasStats)


class RecipeWithStats(Recipe[_NativeWithStats]):
    """A recipe that measures its waits."""

    def stats(self) -> WaitStats:
        """Returns how long the waits of this object took, or the changes of a counter, and how long it held its locks.

        Makes no request.

        Raises:
            ForkedError: This process is a child of the one that connected.

        Example::

            stats = mutex.stats()
            print("waited", stats.p50, "seconds, held", stats.holds.p50)
        """
        fields = self._native.stats()
        holds, estimate = fields.pop("holds"), fields.pop("estimate")
        return WaitStats(**fields, holds=HoldStats(**holds))._with_estimate(estimate)
