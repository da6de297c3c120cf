"""The arguments that the commands share, and the client made from them."""

from __future__ import annotations

import argparse
import math
import os
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from itertools import takewhile
from typing import NoReturn, TypeAlias

import zkcoord
from zkcoord import diagnostics
from zkcoord.cli import credentials, flock, secret
from zkcoord.cli.console import Console, flush_results
from zkcoord.client import Client
from zkcoord.tls import Tls


class UsageError(Exception):
    """An error in the arguments. Its ``args`` are the usage text, the command's name and the message."""


class Parser(argparse.ArgumentParser):
    """An argument parser that reports errors as all commands do, and keeps the line breaks of examples."""

    def __init__(self, **settings: object) -> None:
        settings.setdefault("formatter_class", argparse.RawDescriptionHelpFormatter)
        super().__init__(allow_abbrev=False, **settings)  # type: ignore[arg-type]

    def error(self, message: str) -> NoReturn:
        """Raises a :class:`UsageError`."""
        raise UsageError(self.format_usage(), self.prog, message)

    def exit(self, status: int = 0, message: str | None = None) -> NoReturn:
        """Exits, and fails if --help or --version could not be written."""
        flush_results()
        super().exit(status, message)

    def add_commands(self) -> Commands:
        """Adds the list of commands, which the help shows before the options."""
        commands = self.add_subparsers(
            title="commands", metavar="COMMAND", prog=self.prog, parser_class=Parser
        )
        # argparse has no public way to order the sections.
        self._action_groups.insert(0, self._action_groups.pop())
        return commands

    def arguments(self) -> list[argparse.Action]:
        """Returns the options and the positional arguments that the help shows, without the commands."""
        shown = (action for action in self._actions if action.help != argparse.SUPPRESS)
        return [action for action in shown if action.nargs != argparse.PARSER]

    def commands(self) -> list[tuple[str, str, Parser]]:
        """Returns the name, the summary and the parser of each command."""
        # argparse has no public way to them.
        found = [vars(action) for action in self._actions if action.nargs == argparse.PARSER]
        return [
            (one.dest, one.help, each["choices"][one.dest])
            for each in found
            for one in each["_choices_actions"]
        ]


Commands: TypeAlias = "argparse._SubParsersAction[Parser]"


def parser(description: str, epilog: str) -> Parser:
    """Returns the parser of the whole command line, without its commands."""
    made = Parser(prog="zkcoord", description=description, epilog=epilog, parents=[_common()])
    made.usage = "zkcoord [options] COMMAND ..."
    made.add_argument("--version", action="version", version=f"zkcoord {zkcoord.__version__}")
    return made


def add_command(
    commands: Commands,
    name: str,
    run: Callable[..., int],
    *,
    summary: str,
    description: str,
    epilog: str,
    path: str,
    paths: str | None = None,
    takes_command: bool = False,
) -> Parser:
    """Adds a command with the shared options and the argument PATH, which ``path`` describes.

    ``run(options, console)`` runs the command and returns the exit code. With ``paths="+"``, PATH is a list.
    """
    made = commands.add_parser(
        name, help=summary, description=description, epilog=epilog, parents=[_common()]
    )
    made.set_defaults(run=run, parser=made, takes_command=takes_command)
    made.add_argument("path", metavar="PATH", nargs=paths, help=path)
    return made


def add_local_command(
    commands: Commands, name: str, run: Callable[..., int], summary: str, description: str, epilog: str
) -> Parser:
    """Adds a command that has no PATH and does not connect, as :func:`add_command` adds the others."""
    made = commands.add_parser(
        name, help=summary, description=description, epilog=epilog, parents=[_for_output()]
    )
    made.set_defaults(run=run, parser=made, takes_command=False)
    return made


def add_timeout(parser: Parser, *, default: float) -> None:
    """Adds the option for the time that each request may take."""
    parser.add_argument(
        "--timeout",
        metavar="S",
        type=duration,
        default=default,
        help=f"seconds to wait for each response; default: {default:g}",
    )


def add_scheme(parser: Parser) -> None:
    """Adds the option for the names of the nodes of a lock."""
    parser.add_argument(
        "--scheme",
        choices=("curator", "kazoo"),
        help="which library's node names to use; default: Curator's, but fail on meeting kazoo",
    )


def _for_output() -> Parser:
    """Returns the options of all commands, also of those that do not connect."""
    # Without defaults: those of the place that is not used must not override the values of the other.
    made = Parser(add_help=False, argument_default=argparse.SUPPRESS)
    made.add_argument("--json", action="store_true", help="print JSON, as described in the man page")
    return made


def _common() -> Parser:
    """Returns the shared options, which may be given before or after the name of the command."""
    made = Parser(add_help=False, argument_default=argparse.SUPPRESS, parents=[_for_output()])
    add = made.add_argument_group("connection").add_argument
    add("--hosts", help="the servers, like zk1:2181,zk2:2181/app; default: $ZKCOORD_HOSTS or localhost:2181")
    add(
        "--session-timeout",
        metavar="S",
        type=period,
        help="seconds of silence before the servers expire the session; default: 10",
    )
    add("--connect-timeout", metavar="S", type=period, help="seconds to wait for a connection; default: 10")
    add("--identity", metavar="TEXT", help="the name that other clients see in the queue; default: host:pid")
    add(
        "--auth",
        metavar="@FILE",
        type=secret.file_argument("ZKCOORD_AUTH"),
        help="a file with credentials like digest:user:password; default: $ZKCOORD_AUTH, which may hold them",
    )
    add(
        "--sasl",
        metavar="LOGIN",
        type=credentials.checked_sasl,
        help="kerberos, kerberos:SERVICE[/HOST], or @FILE with digest:USER:PASSWORD; default: $ZKCOORD_SASL",
    )
    add(
        "--acl",
        choices=("open", "creator", "read"),
        help="the permissions for new nodes, required with a login; default: $ZKCOORD_ACL, or open",
    )
    add(
        "--tls",
        action="store_true",
        help="use TLS and trust the system's CAs; implied by the options below",
    )
    add("--tls-ca", metavar="FILE", help="trust only the CAs in this file")
    add("--tls-cert", metavar="FILE", help="the client certificate")
    add("--tls-key", metavar="FILE", help="the client certificate's private key")
    add(
        "--tls-key-password",
        metavar="@FILE",
        type=secret.file_argument("ZKCOORD_TLS_KEY_PASSWORD"),
        help="a file with the password for an encrypted key; default: $ZKCOORD_TLS_KEY_PASSWORD",
    )
    add("--no-verify-hostname", action="store_true", help="accept a certificate issued for another host")
    return made


CONNECT_TIMEOUT = 10.0
_DEFAULTS = {
    "hosts": None,
    "session_timeout": 10.0,
    "connect_timeout": None,
    "identity": None,
    "auth": None,
    "sasl": None,
    "acl": None,
    "tls": False,
    "tls_ca": None,
    "tls_cert": None,
    "tls_key": None,
    "tls_key_password": None,
    "no_verify_hostname": False,
    "json": False,
}


def wants_json(arguments: Sequence[str]) -> bool:
    """Returns whether ``--json`` was passed, even if the other arguments are invalid."""
    return "--json" in takewhile(lambda word: word != "--", arguments)


def command_name(arguments: Sequence[str]) -> str | None:
    """Returns the first word that is not a shared option or its value. ``None`` if such an option is invalid."""
    words = list(takewhile(lambda word: word != "--", arguments))
    if words and words[0].startswith("-"):
        try:
            _, words = _common().parse_known_args(words)
        except UsageError:
            return None
    return words[0] if words else None


def parse(parser: Parser, arguments: Sequence[str]) -> argparse.Namespace:
    """Parses the arguments. Those after ``--`` become the list ``command``, which is ``None`` without ``--``."""
    words = list(arguments)
    command = None
    if "--" in words:
        at = words.index("--")
        words, command = words[:at], words[at + 1 :]
    parsed, unknown = parser.parse_known_args(words, argparse.Namespace(**_DEFAULTS, command=command))
    if "run" not in parsed:
        listing = "".join(f"  {name:13}{summary}\n" for name, summary, _ in parser.commands())
        usage = f"usage: zkcoord [options] COMMAND ...\n\ncommands:\n{listing}\n"
        raise UsageError(
            usage, parser.prog, "the following arguments are required: COMMAND; see zkcoord --help"
        )
    actions = next((each.choices or () for each in parsed.parser.arguments() if each.dest == "action"), ())
    if unknown and unknown[0] in actions and words.count(parsed.path) == words.count(unknown[0]) == 1:
        # In Python 3.11, argparse stops looking for the action at an option that follows PATH.
        words.remove(parsed.path)
        words.insert(words.index(unknown[0]), parsed.path)
        parsed, unknown = parser.parse_known_args(words, argparse.Namespace(**_DEFAULTS, command=command))
    if command and len(command) == 1 and getattr(parsed, "data", "") is None:
        parsed.data, command = command[0], None
    if getattr(parsed, "any", False):
        parsed.paths = list(dict.fromkeys([parsed.path, *(word for word in unknown if word.startswith("/"))]))
        unknown = [word for word in unknown if word not in parsed.paths]
    if unknown:
        advice = "; put -- before the command to run" if parsed.takes_command and command is None else ""
        if unknown[0].startswith("-"):
            option = unknown[0].partition("=")[0]
            if parsed.takes_command:
                available = {name for each in parsed.parser.arguments() for name in each.option_strings}
                advice += flock.advice(option, available)
            # Its value was taken for the next argument, so the others are not to blame.
            parsed.parser.error(f"there is no option {option}{advice}")
        parsed.parser.error(f"unrecognized arguments: {' '.join(unknown)}{advice}")
    if command is not None and not parsed.takes_command:
        parsed.parser.error(f"unexpected arguments: -- {' '.join(command)}")
    return parsed


_SECONDS_OF_UNITS = {
    0.001: ("ms", "msec"),
    1: ("s", "sec", "secs", "second", "seconds"),
    60: ("m", "min", "mins", "minute", "minutes"),
    3600: ("h", "hr", "hour", "hours"),
    86400: ("d", "day", "days"),
    604800: ("w", "week", "weeks"),
}
_UNITS = {name: seconds for seconds, names in _SECONDS_OF_UNITS.items() for name in names}
_PART = re.compile(r"((?:\d[\d_]*(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?) *([a-z]+) *")


def duration(text: str, bound: str = "at least 0") -> float:
    """Returns an argument in seconds, which may have units, like ``500ms`` or ``1h30m``."""
    try:
        bare = text.strip().removeprefix("+")
        if bare and not _PART.sub("", bare):
            value = math.fsum(float(number) * _UNITS[unit] for number, unit in _PART.findall(bare))
        else:
            value = float(text)
    except (ValueError, KeyError, OverflowError):
        value = math.nan
    if not value >= 0:
        raise argparse.ArgumentTypeError(
            f"must be seconds, or like 500ms, 5m, 1h30m or 1d, and {bound}: {text!r}"
        )
    return value


def period(text: str) -> float:
    """Returns an argument in seconds for which 0 has no meaning. The core refuses 0, and states the exact range."""
    return duration(text, "more than 0")


def count(text: str) -> int:
    """Returns an argument that is an integer of at least 1."""
    if not text.isascii() or not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"must be an integer, at least 1: {text!r}")
    return int(text)


def hosts(options: argparse.Namespace) -> str:
    """Returns the servers to connect to."""
    given: str | None = options.hosts
    found = os.environ.get("ZKCOORD_HOSTS", "localhost:2181") if given is None else given
    if not found.strip():
        # A variable was not set. A lock on a local server would exclude no other machine.
        source = "ZKCOORD_HOSTS" if given is None else "--hosts"
        raise zkcoord.InvalidArgument(f"{source}: is empty; name the servers, like zk1:2181,zk2:2181/app")
    return found


def tls(options: argparse.Namespace) -> Tls | None:
    """Returns the options of encrypted connections, or ``None`` if connections are not encrypted."""
    ca, cert, key = options.tls_ca, options.tls_cert, options.tls_key
    password = options.tls_key_password
    if not (options.tls or ca or cert or key or password or options.no_verify_hostname):
        return None
    if key and password is None:
        password = os.environ.get("ZKCOORD_TLS_KEY_PASSWORD")
    key_password = secret.read("--tls-key-password", password) if password else None
    return Tls(
        ca=ca, cert=cert, key=key, key_password=key_password, verify_hostname=not options.no_verify_hostname
    )


def connect(
    options: argparse.Namespace,
    within: float | None = None,
    *,
    wait: bool = True,
    create_chroot: bool = True,
    writes: bool = True,
) -> Client:
    """Connects according to the options, and within that many seconds if that is less than they allow.

    0 stands for a quarter of the session timeout, as for the answer to ``try_acquire``. A command that ``writes``
    with a login must name its ACL.
    """
    given: float | None = options.connect_timeout
    default: float = options.session_timeout / 4 if within == 0 else CONNECT_TIMEOUT
    limit = default if given is None else given
    open_client: Callable[..., Client] = zkcoord.connect if create_chroot else diagnostics.connect_to_inspect
    auth, sasl = credentials.auth(options), credentials.sasl(options)
    return open_client(
        hosts(options),
        session_timeout=options.session_timeout,
        connect_timeout=min(limit, within) if within else limit,
        identity=options.identity,
        auth=auth,
        sasl=sasl,
        tls=tls(options),
        acl=options.acl or _default_acl(has_login=bool(auth or sasl or options.tls_cert), writes=writes),
        wait=wait,
    )


def _default_acl(*, has_login: bool, writes: bool) -> str | None:
    """Returns the ACL of the environment, which the command of ``zkcoord lock`` inherits without the password."""
    acl = os.environ.get("ZKCOORD_ACL", "").strip()
    if has_login or acl not in ("creator", "read"):
        return acl or (None if writes else "open")
    if writes:
        # Dropping the ACL would create nodes that anyone can change.
        raise zkcoord.InvalidArgument(
            f"ZKCOORD_ACL={acl}: needs a login; pass --auth, --sasl or --tls-cert, or --acl open. The command of "
            "lock, once or elect inherits ZKCOORD_AUTH and ZKCOORD_SASL only in the form @FILE"
        )
    return "open"


@contextmanager
def session(
    options: argparse.Namespace,
    out: Console,
    within: float | None = None,
    *,
    creates: bool = False,
    writes: bool = False,
) -> Iterator[Client]:
    """Connects as :func:`connect` does. Unless the command ``creates`` nodes, a missing chroot is only reported."""
    with connect(options, within, create_chroot=creates, writes=creates or writes) as client:
        if not creates and (problem := chroot_problem(options, client)):
            out.warning(problem)
        yield client


def chroot_problem(options: argparse.Namespace, client: Client) -> str | None:
    """Returns a message if the client's chroot does not exist."""
    chroot = diagnostics.missing_chroot(client, options.timeout or CONNECT_TIMEOUT)
    return chroot and f"the chroot {chroot} does not exist; check --hosts or ZKCOORD_HOSTS"
