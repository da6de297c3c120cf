"""Advice for those who type an option of flock(1)."""

from __future__ import annotations

_ADVICE = {
    ("-n", "--nb", "--nonblock", "--nonblocking"): "use --try",
    ("-w", "--wait"): "use --timeout",
    ("-s",): "use --shared",
    ("-x", "-e", "--exclusive"): "use nothing: the lock is exclusive by default",
    ("-E", "--conflict-exit-code"): "use --skip-ok to exit with 0, or test for exit code 75",
    ("-c", "--command"): "use -- sh -c 'COMMAND'",
    ("-o", "--close"): "use nothing: the command never inherits the lock",
    ("-u", "--unlock"): "use nothing: the lock is released when the command exits",
    ("-F", "--no-fork"): "use nothing: zkcoord must keep running to hold the lock",
}
_BY_OPTION = {option: text for names, text in _ADVICE.items() for option in names}


def advice(option: str, available: set[str]) -> str:
    """Returns the end of the error message for an unknown option, such as ``-n``, ``-xn`` or ``-w5``.

    It recommends only the options that are ``available``.
    """
    names = [option] if option.startswith("--") else [f"-{each}" for each in option[1:].rstrip("0123456789.")]
    if not all(name in _BY_OPTION for name in names):
        return ""
    usable = (name for name in names if _BY_OPTION[name].split()[1] in {*available, "--", "nothing:"})
    return "".join(f"; for flock's {name}, {_BY_OPTION[name]}" for name in usable)
