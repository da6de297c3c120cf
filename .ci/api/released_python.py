"""Checks that the Python packages still have the API of a release, and the command line its flags.

    python .ci/api/released_python.py SOURCES    SOURCES is the release's folder

griffe finds the changes. It takes every module without an underscore for public, and so they are limited to what the
packages export.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import griffe
from surfaces import ROOT

PACKAGES = "bindings-python/python"
PUBLIC = ("zkcoord", "zkcoord.aio", "zkcoord.testing", "pytest_zkcoord")

Member = griffe.Object | griffe.Alias


def load(root: Path, module: str) -> Member:
    """Reads a module from the sources, without importing it."""
    return griffe.load(module, search_paths=[root / PACKAGES], allow_inspection=False, resolve_aliases=True)


def exported(parent: Member) -> Iterator[str]:
    """Returns the paths at which the public members of a module or class are defined."""
    for member in parent.all_members.values():
        if member.is_public and not member.is_module:
            yield member.canonical_path
            if member.is_class:
                yield from exported(member)


def is_internal(breakage: griffe.Breakage) -> bool:
    """Returns whether it is about a parameter that only the interpreter or zkcoord itself passes."""
    if not breakage.kind.name.startswith("PARAMETER"):
        return False
    member, parameter = breakage.obj, breakage.old_value or breakage.new_value
    is_made_inside = member.name == "__init__" and "._" in member.canonical_path.removesuffix(".__init__")
    is_protocol = member.is_special and member.name not in ("__init__", "__call__")
    return is_made_inside or is_protocol or parameter.name.startswith("_")


def breakages(release: Path, module: str) -> Iterator[str]:
    """Returns the changes of a module that break programs of the release."""
    old, new = load(release, module), load(ROOT, module)
    public = {*exported(old), *exported(new)}
    for breakage in griffe.find_breaking_changes(old, new):
        if breakage.obj.canonical_path in public and not is_internal(breakage):
            yield breakage.explain()


def flags(root: Path) -> set[str]:
    """Returns the flags that the sources of the command line name."""
    sources = (root / PACKAGES / "zkcoord/cli").rglob("*.py")
    return {flag for file in sources for flag in re.findall(r'"(--?[a-z][a-z-]*)"', file.read_text())}


release = Path(sys.argv[1])
modules = [module for module in PUBLIC if (release / PACKAGES / module.replace(".", "/")).is_dir()]
found = {text for module in modules for text in breakages(release, module)}
found |= {f"the flag {flag} was removed" for flag in flags(release) - flags(ROOT)}
if found:
    sys.exit("\n".join(sorted(found)))
