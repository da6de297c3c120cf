"""Recognizes a function in a traceback although Cython or mypyc has compiled it.

Such a function has no frame. For a traceback it makes one up, which has only its name and the globals of its module.
"""

from __future__ import annotations

import inspect
from functools import partial
from types import FrameType


def stands_for(frame: FrameType, fn: object) -> bool:
    """Returns ``True`` if the frame is made up, and has the module and the name of the function."""
    if frame.f_code.co_flags & inspect.CO_NEWLOCALS:
        return False
    while isinstance(fn, partial):
        fn = fn.func
    # A method of mypyc has no module, but one of its object's classes has.
    owner: object = getattr(fn, "__self__", fn)
    definers = (fn, *inspect.getmro(type(owner)))
    if all(getattr(each, "__module__", None) != frame.f_globals.get("__name__") for each in definers):
        return False
    # Cython writes `shop.Service.stop` and `shop.main.lambda`, and mypyc `stop` and `<lambda>`.
    name = frame.f_code.co_name.rpartition(".")[2].strip("<>")
    if own_name := getattr(fn, "__name__", ""):
        return name == str(own_name).strip("<>")
    # mypyc turns a nested function into an object of a class such as `stop_main_obj` or `__mypyc_lambda__0_main_obj`.
    return name == "__call__" or type(fn).__name__.removeprefix("__mypyc_").startswith(f"{name}_")
