"""The command line ``zkcoord``: runs commands under a lock, shows queues, counts, and finds problems. See docs/cli.md.

Each command has its own module here. They share ``options.py`` (arguments, and the client made from them),
``kinds.py`` (what is at a path), ``console.py`` (output),
``exit_codes.py``, and ``interruption.py`` and ``keyboard.py`` (Ctrl-C and similar signals).
"""

from __future__ import annotations

import gc
import logging
import sys
from collections.abc import Sequence
from importlib import import_module

from zkcoord.cli import console, exit_codes, keyboard, options, streams
from zkcoord.cli.interruption import Interrupted, interruptible
from zkcoord.cli.program import CannotRun
from zkcoord.errors import ZkcoordError

# Windows has no name for it.
_SIGPIPE = 13
# The commands that need no other. Each has the name of its module.
_STANDALONE = frozenset(
    {
        "counter",
        "dev",
        "doctor",
        "elect",
        "inspect",
        "limit",
        "lock",
        "ls",
        "members",
        "metrics",
        "once",
        "revoke",
        "sweep",
        "value",
        "why",
    }
)
_DESCRIPTION = "Locks and counters over ZooKeeper, from the command line."
_EPILOG = """\
examples:
  zkcoord lock /locks/report -- ./make-report        run it on one host at a time
  zkcoord lock --try /locks/report -- ./make-report  the same, but do not wait
  zkcoord once --every 1d /jobs/report -- ./report   run it on one host each day
  zkcoord elect /leader -- ./scheduler               keep it running on one host
  zkcoord inspect /locks/report                      list a lock's holder and waiters
  zkcoord why /locks/report                          show the code that holds a lock
  zkcoord members /workers                           list the live members of a group
  zkcoord ls -r /                                    list all locks, counters and other objects
  zkcoord sweep /limits                              delete idle limiters and other expired nodes
  zkcoord counter /counters/runs add                 add 1, and print the new value
  zkcoord limit /limits/api set --permits 50         change a rate limit for all programs
  zkcoord value /config/primary set db-2:5432        store a value
  zkcoord metrics --port 9281 /locks /jobs           export them to Prometheus
  zkcoord doctor /locks/report                       look for problems
  zkcoord dev                                        run a throwaway ZooKeeper to try all this

environment: ZKCOORD_HOSTS, ZKCOORD_AUTH, ZKCOORD_SASL, ZKCOORD_ACL and ZKCOORD_TLS_KEY_PASSWORD set
the defaults for --hosts, --auth, --sasl, --acl and --tls-key-password.
exit codes: 0 success, 64 usage error, 65 another kind of object at PATH, 69 no server reachable,
75 timed out, 77 not authorized; lock, once and elect otherwise pass on their command's exit code.
For the full list, see docs/cli.md.
"""


def main(arguments: Sequence[str] | None = None) -> int:
    """Runs one command, by default that of this process's arguments, and returns the exit code."""
    streams.repair()
    # The commands report what matters themselves, and in JSON if they are asked to.
    logging.getLogger("zkcoord").addHandler(logging.NullHandler())
    words = sys.argv[1:] if arguments is None else arguments
    parser = _parser(words)
    if arguments is not None:
        # A program that passes arguments has more to do, so its process must survive Ctrl-C.
        return _run(parser, words)
    # The imported modules stay until the process ends, so the collector need not scan them, not even at the exit.
    gc.freeze()
    return keyboard.run(lambda: _run(parser, words))


def _parser(arguments: Sequence[str]) -> options.Parser:
    """Returns the parser. If the arguments name a command, it has no other, because loading them all is slow."""
    parser = options.parser(_DESCRIPTION, _EPILOG)
    commands = parser.add_commands()
    if (name := options.command_name(arguments)) in _STANDALONE:
        import_module(f"zkcoord.cli.{name}").add_to(commands)
    else:
        from zkcoord.cli import all_commands

        all_commands.add_to(commands, parser)
    return parser


def _run(parser: options.Parser, arguments: Sequence[str]) -> int:
    out = console.Console(json=options.wants_json(arguments))
    try:
        parsed = options.parse(parser, arguments)
        with interruptible():
            code: int = parsed.run(parsed, out)
            console.flush_results()
            return code
    except options.UsageError as error:
        out.usage_error(*error.args)
        return exit_codes.USAGE
    except ZkcoordError as error:
        out.error(error.code, str(error))
        return exit_codes.of(error)
    except CannotRun as error:
        out.error(error.code, str(error))
        return error.exit_code
    except Interrupted as interrupted:
        return exit_codes.of_signal(interrupted.signal)
    except BrokenPipeError:
        return exit_codes.of_signal(_SIGPIPE)
    except console.ResultLost as error:
        out.error(
            "RESULT_LOST",
            f"the result could not be written to stdout: {error}; any change was made all the same",
        )
        return exit_codes.RESULT_LOST
    except Exception as error:
        # A traceback would not help the user of a command line.
        out.error("INTERNAL", f"this is a bug in zkcoord, please report it: {type(error).__name__}: {error}")
        return exit_codes.INTERNAL
    finally:
        streams.discard_unwritten()
