"""Tells an omitted argument from one that equals its default, while the signature still shows that default."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

_Function = TypeVar("_Function", bound=Callable[..., object])


class _Default:
    """Mixed into the type of a default value."""


class _NoValue(_Default):
    def __repr__(self) -> str:
        return "..."


# The default of a parameter for which ``None`` is not the same as leaving it out.
OMITTED: Any = _NoValue()


def marks_defaults(*names: str) -> Callable[[_Function], _Function]:
    """Returns a decorator that lets :func:`is_omitted` recognize the defaults of these keyword-only parameters."""

    def mark(function: _Function) -> _Function:
        defaults = function.__kwdefaults__ or {}
        for name in names:
            plain = type(defaults[name])
            defaults[name] = type(plain.__name__, (plain, _Default), {})(defaults[name])
        return function

    return mark


def is_omitted(argument: object) -> bool:
    """Returns whether the caller left the argument out."""
    return isinstance(argument, _Default)
