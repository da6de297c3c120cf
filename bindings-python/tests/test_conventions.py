"""Mistakes that would let a test pass without checking anything."""

import ast
from pathlib import Path


def test_no_test_discards_the_result_of_eventually() -> None:
    discarded = [
        f"{source.name}:{node.lineno}"
        for source in Path(__file__).parent.rglob("*.py")
        for node in ast.walk(ast.parse(source.read_bytes()))
        if isinstance(node, ast.Expr) and ast.unparse(node).startswith(("eventually(", "await eventually("))
    ]
    assert discarded == []
