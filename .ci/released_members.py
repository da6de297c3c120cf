"""Checks that a language still has all public members of a release.

python3 .ci/released_members.py LANGUAGE SOURCES    LANGUAGE is a function of surfaces.py, SOURCES the release's folder
"""

import sys
from pathlib import Path

import surfaces

read = getattr(surfaces, sys.argv[1])
ours = read()
surfaces.ROOT = Path(sys.argv[2])
released = read()

if not released:
    sys.exit(f"no members were found in {surfaces.ROOT}")
if missing := sorted(own for name, own in released.items() if name not in ours):
    sys.exit("\n".join(f"{own} was removed" for own in missing))
