"""Checks that a language still has all public members of a release.

python3 .ci/api/released_members.py LANGUAGE SOURCES
    LANGUAGE is a function of surfaces.py, SOURCES the release's folder
"""

import re
import sys
from pathlib import Path

import surfaces

read = getattr(surfaces, sys.argv[1])
ours = read()
surfaces.ROOT = Path(sys.argv[2])
released = read()

# The classes in `namespace detail` are not public. Their members are also listed with the public classes that
# inherit them.
headers = "".join(file.read_text() for file in (surfaces.ROOT / "include").rglob("*.hpp"))
details = "".join(
    re.findall(r"^namespace detail \{$.*?^\} +// namespace detail", headers, re.MULTILINE | re.DOTALL)
)
private = (
    set(re.findall(r"^(?:class|struct) (\w+)", details, re.MULTILINE)) if read is surfaces.cpp else set()
)
released = {name: own for name, own in released.items() if own.partition("::")[0] not in private}

if not released:
    sys.exit(f"no members were found in {surfaces.ROOT}")
if missing := sorted(own for name, own in released.items() if name not in ours):
    sys.exit("\n".join(f"{own} was removed" for own in missing))
