"""Recognizes objects that are thrown away by the expression that made them."""

from __future__ import annotations

import dis
import sys


def _drops_its_operand(instruction: str) -> bool:
    """Returns ``True`` for the end of an expression statement, and for the tests of ``if``, ``not`` and ``is``."""
    tests = ("TO_BOOL", "UNARY_NOT", "IS_OP")
    return instruction in ("POP_TOP", *tests) or ("JUMP" in instruction and "_IF_" in instruction)


_DROPPING = frozenset(code for name, code in dis.opmap.items() if _drops_its_operand(name))


def is_discarded(depth: int) -> bool:
    """Returns ``True`` if the object whose finalizer calls this was dropped by an expression that keeps no reference.

    Such a statement is ``mutex.acquire()``, ``await mutex.acquire()`` or ``if mutex.try_acquire():``. The interpreter
    drops the value by the instruction that uses it up, which is the current one of the frame that dropped the object. A
    variable is dropped by other instructions.

    Args:
        depth: The number of frames from the caller of this function to that frame.
    """
    try:
        frame = sys._getframe(depth + 1)
    except ValueError:
        return False  # the interpreter itself has dropped it, as with the frames of an exception that ends the program
    return frame.f_lasti >= 0 and frame.f_code.co_code[frame.f_lasti] in _DROPPING
