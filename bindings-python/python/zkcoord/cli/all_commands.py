"""All commands, for the help and for arguments that name none.

Bundlers like PyInstaller find the modules of the commands by these imports, so they must stay statements.
"""

from __future__ import annotations

from zkcoord.cli import (
    completions,
    counter,
    dev,
    doctor,
    elect,
    inspect,
    limit,
    lock,
    ls,
    manual,
    members,
    metrics,
    once,
    options,
    revoke,
    sweep,
    value,
    why,
)


def add_to(commands: options.Commands, program: options.Parser) -> None:
    """Adds the commands to the command line, whose parser is ``program``, in the order of the help."""
    for command in (
        lock,
        once,
        elect,
        ls,
        inspect,
        why,
        revoke,
        members,
        counter,
        limit,
        value,
        sweep,
        metrics,
        doctor,
        dev,
    ):
        command.add_to(commands)
    completions.add_to(commands, program)
    manual.add_to(commands, program)
