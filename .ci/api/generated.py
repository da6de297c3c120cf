"""The end of the scripts that write a page from the sources."""

import sys
from pathlib import Path

from surfaces import ROOT


def finish(page: Path, text: str, problems: list[str]) -> int:
    """Writes the page, or with `--check` compares it, and prints the problems. Returns the exit code of the script."""
    script = Path(sys.argv[0])
    if "--check" not in sys.argv:
        page.write_text(text)
    elif not page.exists() or page.read_text() != text:
        problems.append(f"{page.relative_to(ROOT)} is stale; run: python3 .ci/api/{script.name}")
    for problem in problems:
        print(f"{script.stem}: {problem}", file=sys.stderr)
    return 1 if problems else 0
