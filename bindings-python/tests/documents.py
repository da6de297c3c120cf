"""The code blocks of the documents, for the tests that run them."""

import os
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]


def blocks(page: str, language: str = "python") -> list[str]:
    """Returns the code blocks of a page in a language. The page is a path below ``docs/`` without its ``.md``."""
    text = (ROOT / "docs" / f"{page}.md").read_text(encoding="utf-8")
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def noted(block: str) -> str:
    """Returns a block that a test runs, and notes it for .ci/docs/guide.py, which finds blocks that no test runs."""
    if notes := os.environ.get("ZKCOORD_TEST_RAN"):
        with open(notes, "a") as file:
            file.write(f"{block}\n")
    return block
