"""The command ``zkcoord manual``, which prints the manual page that is generated from the parser."""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Iterator
from functools import partial

import zkcoord
from zkcoord.cli import exit_codes, options, reference
from zkcoord.cli.console import Console

_DESCRIPTION = "Prints the zkcoord(1) man page."
_EPILOG = """\
examples:
  zkcoord manual | man -l -
  zkcoord manual > ~/.local/share/man/man1/zkcoord.1
"""


def add_to(commands: options.Commands, program: options.Parser) -> None:
    """Adds the command to the command line, whose parser is ``program``."""
    summary = "print the manual page"
    options.add_local_command(commands, "manual", partial(run, program), summary, _DESCRIPTION, _EPILOG)


def run(program: options.Parser, _given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    page = "\n".join(_page(program))
    out.result({"page": page}, page)
    return exit_codes.OK


def _page(program: options.Parser) -> Iterator[str]:
    yield f'.TH ZKCOORD 1 "" "zkcoord {zkcoord.__version__}" "User Commands"'
    yield from (".SH NAME", rf"zkcoord \- {_escaped(program.description or '')}")
    yield from (".SH SYNOPSIS", ".B zkcoord", "[options] COMMAND ...")
    yield from (".SH DESCRIPTION", *_verbatim(program.epilog))
    yield from (".SH OPTIONS", *_arguments(program.arguments()))
    yield ".SH COMMANDS"
    shared = {flag for action in program.arguments() for flag in action.option_strings}
    for name, _, parser in program.commands():
        own = [action for action in parser.arguments() if shared.isdisjoint(action.option_strings)]
        positionals = " ".join(_name(action) for action in own if not action.option_strings)
        yield f".SS {_escaped(parser.usage or f'zkcoord {name} [options] {positionals}'.rstrip())}"
        yield "\n.PP\n".join(map(_escaped, (parser.description or "").strip().split("\n\n")))
        yield from _arguments(own)
        yield from (".PP", *_verbatim(parser.epilog))
    for title, text in reference.SECTIONS.items():
        yield from (f".SH {title}", *_verbatim(text))


def _arguments(actions: Iterable[argparse.Action]) -> Iterator[str]:
    for action in actions:
        yield from (
            ".TP",
            rf"\fB{_escaped(_name(action))}\fR",
            _escaped((action.help or "").replace("%%", "%")),
        )


def _name(action: argparse.Action) -> str:
    value = (
        "|".join(map(str, action.choices)) if action.choices else str(action.metavar or action.dest.upper())
    )
    if not action.option_strings:
        return f"[{value}]" if action.nargs in ("?", "*") else value + "..." * (action.nargs == "+")
    return ", ".join(action.option_strings) + ("" if action.nargs == 0 else f" {value}")


def _verbatim(text: str | None) -> tuple[str, ...]:
    return ".nf", _escaped((text or "").strip()), ".fi"


def _escaped(text: str) -> str:
    """Returns text for roff, in which options and quotes stay fit to be copied into a shell."""
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq").replace("~", r"\(ti")
    return "\n".join(rf"\&{line}" if line.startswith(".") else line for line in text.splitlines())
