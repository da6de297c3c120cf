"""The command ``zkcoord completions SHELL``, which prints a script that is generated from the parser."""

from __future__ import annotations

import argparse
import re
import shlex
from collections.abc import Iterator
from functools import partial

from zkcoord.cli import exit_codes, options
from zkcoord.cli.console import Console

_DESCRIPTION = "Prints a shell completion script for zkcoord's commands and options."
_EPILOG = """\
examples:
  zkcoord completions bash > ~/.local/share/bash-completion/completions/zkcoord
  zkcoord completions zsh > "${fpath[1]}/_zkcoord"
  zkcoord completions fish > ~/.config/fish/completions/zkcoord.fish
"""

_BASH = """\
_zkcoord() {
    local current=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]} command= words= i
    COMPREPLY=()
    for ((i = 1; i < COMP_CWORD; i++)); do
        case ${COMP_WORDS[i]} in
        --) ((i + 1 < COMP_CWORD)) || COMPREPLY=($(compgen -c -- "$current")); return 0 ;;
        %(commands)s) command=${command:-${COMP_WORDS[i]}} ;;
        esac
    done
    case $command:$previous in
%(cases)s
    esac
    COMPREPLY=($(compgen -W "$words" -- "$current"))
}
complete -o default -F _zkcoord zkcoord"""

_ZSH = """\
#compdef zkcoord
local curcontext=$curcontext state line dashes=${words[(i)--]}
if (( dashes < CURRENT )); then
    shift $dashes words
    (( CURRENT -= dashes ))
    _normal
    return
fi
local -a commands=(%(commands)s)
_arguments -C %(options)s '1: :{_describe command commands}' '*:: :->command' && return
[[ $state = command ]] && case $line[1] in
%(cases)s
esac"""


def add_to(commands: options.Commands, program: options.Parser) -> None:
    """Adds the command to the command line, whose parser is ``program``."""
    summary = "print the completions for bash, zsh or fish"
    parser = options.add_local_command(
        commands, "completions", partial(run, program), summary, _DESCRIPTION, _EPILOG
    )
    parser.add_argument("shell", choices=tuple(_SCRIPTS), help="the shell")


def run(program: options.Parser, given: argparse.Namespace, out: Console) -> int:
    """Runs the command."""
    script = _SCRIPTS[given.shell](program)
    out.result({"script": script}, script)
    return exit_codes.OK


def _bash(program: options.Parser) -> str:
    commands = {name: parser for name, _, parser in program.commands()}
    cases = []
    for name, parser in {"": program, **commands}.items():
        # Without words, bash completes the names of files.
        for flag, action in _flags(parser):
            if action.nargs != 0:
                cases.append(f"    {name}:{flag}) words={shlex.quote(_choices(action))} ;;")
        words = [flag for flag, _ in _flags(parser)] + (_words(parser) if name else list(commands))
        cases.append(f"    {name}:*) words={shlex.quote(' '.join(words))} ;;")
    return _BASH % {"commands": "|".join(commands), "cases": "\n".join(cases)}


def _zsh(program: options.Parser) -> str:
    def value(action: argparse.Action) -> str:
        words = f"({_choices(action)})" if action.choices else "_files" if action.metavar == "FILE" else " "
        return f":{action.dest}:{words}"

    def flags(parser: options.Parser) -> Iterator[str]:
        for flag, action in _flags(parser):
            summary = re.sub(r"([][\\:$`])", r"\\\1", _summary(action))
            yield f"{flag}[{summary}]{'' if action.nargs == 0 else value(action)}"

    def case(name: str, parser: options.Parser) -> str:
        positionals = [value(action) for action in parser.arguments() if not action.option_strings]
        return f"    {name}) _arguments {shlex.join([*flags(parser), *positionals])} ;;"

    return _ZSH % {
        "commands": shlex.join(f"{name}:{summary}" for name, summary, _ in program.commands()),
        "options": shlex.join(flags(program)),
        "cases": "\n".join(case(name, parser) for name, _, parser in program.commands()),
    }


def _fish(program: options.Parser) -> str:
    def line(condition: str, *words: str) -> str:
        return shlex.join(["complete", "-c", "zkcoord", "-n", condition, *words])

    def flags(condition: str, parser: options.Parser) -> Iterator[str]:
        for flag, action in _flags(parser):
            value = ["-rF"] if action.metavar == "FILE" else ["-xa", _choices(action)]
            name = ["-l" if flag.startswith("--") else "-s", flag.lstrip("-")]
            yield line(condition, *name, "-d", _summary(action), *([] if action.nargs == 0 else value))

    is_ours = "not contains -- -- (commandline -opc)"
    is_first = f"not __fish_seen_subcommand_from {' '.join(name for name, _, _ in program.commands())}"
    lines = [line(is_ours, "-f"), *flags(is_first, program)]
    for name, summary, parser in program.commands():
        is_chosen = f"__fish_seen_subcommand_from {name}; and {is_ours}"
        lines += [line(is_first, "-a", name, "-d", summary), *flags(is_chosen, parser)]
        lines += [line(is_chosen, "-a", word) for word in _words(parser)]
    return "\n".join(lines)


_SCRIPTS = {"bash": _bash, "zsh": _zsh, "fish": _fish}


def _flags(parser: options.Parser) -> list[tuple[str, argparse.Action]]:
    return [(flag, action) for action in parser.arguments() for flag in action.option_strings]


def _words(parser: options.Parser) -> list[str]:
    """Returns the choices of the positional arguments."""
    positionals = (action for action in parser.arguments() if not action.option_strings)
    return [word for action in positionals for word in _choices(action).split()]


def _choices(action: argparse.Action) -> str:
    return " ".join(map(str, action.choices or ()))


def _summary(action: argparse.Action) -> str:
    return (action.help or "").partition(";")[0].replace("%%", "%")
