"""The sections of the man page that apply to several commands."""

SECTIONS: dict[str, str] = {
    "PATHS": """
Each command first checks what is at its path. If that is the wrong kind of
object, it names the kind and exits with 65. A mutex, election or job may
still share its path with a counter, limiter or value, and a mutex with a job,
though neither excludes the other. A binary value of 4 or 8 bytes looks like a
counter, so zkcoord value needs --force for it.

Only commands that store something create a missing chroot; the others warn
about it. Paths are taken as they are stored, so a name from key_path is
percent-encoded. In a crontab, write % as \\%, and in a systemd unit as %%.
""",
    "ENVIRONMENT": """
The command of lock, once and elect inherits all open files, and gets the
fencing token in ZKCOORD_TOKEN and the path in ZKCOORD_LOCK. ZKCOORD_RUN_ID is
a random value by which zkcoord recognizes its descendants. ZKCOORD_AUTH,
ZKCOORD_SASL and ZKCOORD_TLS_KEY_PASSWORD are removed if they might contain a
password, so use @FILE if the command itself calls zkcoord. Without a login,
such a call ignores ZKCOORD_ACL if it only reads, and is refused if it writes.

A script without #! runs in /bin/sh. zkcoord needs that shell for any command,
and exits with 69 if it is missing.

Every user of a machine can see a process's arguments, so pass secrets in a
file or a variable. A secret is a single line, spaces included. Blank lines,
CRLF and UTF-8's byte order mark are fine; a second line, even a comment, is
refused.

Output is coloured only on a terminal, and never with NO_COLOR.
""",
    "SIGNALS": """
SIGINT, SIGTERM, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2 and SIGALRM interrupt a
wait without leaving a node behind. A standby of elect ignores the last four,
unless its terminal has hung up.

The command runs in its own process group, in the foreground if zkcoord was.
Beside a pager, or after & in a script, it gets the foreground only when it
reads or configures the terminal.

- SIGTERM is forwarded to the command alone, so that a service can stop its
  own workers. Outside Linux, the whole group gets it.
- SIGINT, SIGQUIT, SIGTSTP and SIGCONT are forwarded to the group, as are a
  terminal's SIGHUP and SIGWINCH.
- Otherwise SIGHUP, SIGUSR1, SIGUSR2, SIGALRM and SIGWINCH are forwarded to the
  command alone, so that a service can reload without losing its workers. If
  the command ends because of the signal, the group gets it too.
- SIGINT, SIGTERM, SIGQUIT and SIGHUP are followed by SIGCONT, so that stopped
  processes handle them, but not by SIGKILL: a process that ignores them keeps
  the lock.
- After Ctrl-C, unless the command succeeds, zkcoord releases the lock, passes
  SIGINT to the calling script and dies of it, so that the script ends. A
  SIGINT that is sent to zkcoord alone gives an exit code, usually 130.
- If Ctrl-Z, SIGTTIN or SIGTTOU suspends the command, it suspends zkcoord and
  the whole group, including processes that ignore it, and they resume
  together. A suspension longer than a fifth of the session timeout puts the
  lock at risk.
- If zkcoord is killed, so is the group.

On Linux, a forwarded SIGTERM, SIGINT or SIGQUIT reaches the other processes
in two ways, and each process at most once:

- The children of a shell get it with the shell, which would not pass it on.
- Once the command has ended, or at once if it is a shell, any other process
  gets it when its parent is gone. So a program that waits for children that it
  never tells runs on, under the lock.

What a process starts after it has got the signal, as in a trap, does not get
it. If a program such as sudo has passed the signal on to a shell, zkcoord
cannot tell that shell's cleanup from its work, and signals both.

Ctrl-C spreads in the same ways if the command fails because of it.

On Linux, the command's descendants in other process groups, such as a program
under timeout(1), are killed and suspended with the group. SIGHUP, SIGUSR1,
SIGUSR2 and SIGALRM reach them only if the command ends because of the signal,
or has already ended.

Another session counts among the descendants if its leader is the child of one
when a signal arrives or the lock is lost, as under su -c or sudo. It goes on
counting after that, but after a reload only if the command then fails. Any
other session is a daemon's, and is left alone. To start a daemon, use
setsid -f, or let its parent exit as tmux and pg_ctl do.
Ctrl-C also stops a daemon that detaches up to a fifth of a second before the
key, or on a busy host within milliseconds after it.

After a signal or a loss, zkcoord keeps the lock until the whole group and
those descendants have exited, because a shell can die while its children keep
working. The group keeps the terminal, and signals are still forwarded; the
exit code is still the command's. After a second, zkcoord prints the id of a
remaining group, for kill -KILL -- -ID. Zombies are ignored, and on Linux
zkcoord reaps orphans, so a container needs no init.

When a command exits on its own, its background processes continue without the
lock. End the script with wait if they need it.
""",
    "LOSING THE LOCK": """
If the servers stop responding, the lock's lease runs out. With a session
timeout of T, the command and its descendants receive these signals:

  the lease is down to --grace plus T/32, by default after about T/3
      SIGTERM. If a server responds within --grace, the lock is kept and
      surviving processes continue
  the lease is down to T/32
      SIGKILL, before another client can acquire the lock
  another client deletes the lock's node or ends the session
      SIGTERM immediately, and SIGKILL within --grace. The next waiter
      may already hold the lock

Send the token with every write, because three cases are not covered:

- If zkcoord itself is suspended, by SIGSTOP or a sleeping machine, it cannot
  act until it resumes.
- A daemon is neither signalled nor waited for. Outside Linux, nor is any
  process that leaves the group, as under su -c, or timeout in a script. On
  Linux, an orphan in another group that has dropped ZKCOORD_RUN_ID is missed
  if zkcoord is killed, or has inherited child processes through exec.
- Another user's process, under sudo for example, is waited for but cannot be
  killed.

After --max-hold has stopped a command, an exit code of 0 becomes 76.
""",
    "DIFFERENCES FROM FLOCK": """
Most of these arise because the command has its own process group, which a
loss must be able to kill.

- After SIGTERM, flock dies and the command runs on. zkcoord forwards the
  signal and waits for the command.
- If the command handles Ctrl-C and exits with a code other than 130, the
  calling script goes on, as it would without a wrapper. Under flock it ends.
- A command that reads more input after Ctrl-C counts as having handled the
  key, unless it is not a shell and exits with 130. zkcoord can tell this only
  on Linux, at the user's own terminal, and if the input is not redirected.
- A command that ignores Ctrl-Z runs on, to keep the lock.
- kill 0 in the command reaches only the command's group, not the caller.
- A pipeline and the command take turns at the terminal, starting with the
  command. openssl's prompt fails out of turn.
- If a calling script, or a pager in it, reads or configures the terminal while
  the command runs, the whole job stops until fg.
- A missing command gives the exit code 127 instead of 69.
- The environment changes as described above. On other systems than Linux, the
  C locale also becomes one with UTF-8, in LC_CTYPE.
- A closed standard stream becomes /dev/null.
- SIGPIPE and SIGXFSZ get their default action, even if the caller ignores them.
""",
    "JSON": """
With --json, each result or change is one JSON object on its own line. Later
versions may add fields, but never rename or remove them.

inspect:

  {"path": "/locks/report", "warnings": [], "contenders": [{"node":
   "/locks/report/_c_...-lock-0000000007", "identity": "web-2:4711",
   "session_id": "0x100017692dc000f", "role": "holder", "mode": "write",
   "library": "zkcoord", "waiting_since":
   "2026-01-31T12:00:00.123000+00:00"}]}

role is holder or waiter, mode is read or write, and library is zkcoord,
curator, kazoo, go-zookeeper, zookeeper-recipe or other.

members, where data is null if it is not UTF-8:

  {"path": "/workers", "members": [{"name": "web-1", "data": "ready",
   "data_base64": "cmVhZHk=", "since": "2026-01-31T12:00:00.123000+00:00",
   "session_id": "0x100017692dc000f"}]}

ls, where holder and since may be null. since is when the holder queued, or
when a job's last run began:

  {"path": "/", "objects": [{"path": "/locks/report", "kind": "mutex",
   "holder": "web-2:4711", "since": "2026-01-31T12:00:00.123000+00:00",
   "waiters": 2, "detail": ""}]}

sweep, which with -v also prints {"event": "sweeping", "examined": 480,
"deleted": 0} on stderr:

  {"path": "/limits", "dry_run": false, "examined": 100214, "deleted": 99120,
   "rate_limiters": 99100, "window_counters": 0, "miss_keys": 0, "once_keys":
   0, "records": 20, "stripes": 0, "directories": 0, "refused": 0}

counter: {"path": "/counters/runs", "value": 42}

value: {"path": "/config/mode", "data": "ready", "data_base64": "cmVhZHk=",
"version": 3}. set omits version, and delete prints path and deleted.

revoke: {"path": "/locks/report", "forced": false, "holders": [...],
"still_holding": [...]}, with contenders as for inspect. still_holding lists
those that were asked and have not released.

once --status, where the times, duration and by may be null:

  {"path": "/jobs/report", "last_success": "2026-01-31T00:00:07.523000+00:00",
   "last_failure": null, "duration": 5.4, "by": "web-2:4711", "running":
   false, "next_due": "2026-02-01T00:00:00+00:00", "overdue": false,
   "paused": false, "triggered": false, "attempts": 0, "given_up": false}

once --pause, --resume and --trigger: {"path": "/jobs/report", "action":
"pause"}.

inspect and once --status add "missing": true if the path does not exist. For
a job that has only runs with keys, once --status without --key adds their
number as keys; the other fields then say nothing about those runs.

limit, with times in seconds, and with null for all numbers while the limiter
is not in use:

  {"path": "/limits/api", "limit": 50, "per": 1.0, "remaining": 8,
   "retry_after": 0.0, "reset_after": 0.7, "detail": "50 per 1 s by an
   update"}

metrics: {"metrics": [{"name": "zkcoord_up", "labels": {}, "value": 1}]}, or
with --port {"url": "http://127.0.0.1:9281/metrics"}

dev, when the server is ready: {"hosts": "localhost:2181", "server": "memory"}

once --next prints the array next, and sweep --dry-run adds the array paths.

doctor:

  {"path": "/locks/report", "status": "warn", "checks": [{"name": "ensemble",
   "status": "warn", "message": "a standalone server: ...", "advice": "run three
   or five servers in ..."}]}

lock, once and elect report their progress on stderr, because stdout belongs
to the command:

  {"event": "waiting", "place": 3, "holders": [{"identity": "web-2:4711",
   "seconds": 12.0}]}
      lock: the queue has changed. place is null while no server responds.
      seconds may include the time for which the holder waited
  {"event": "skipped", "why": "held"}
      lock --skip-ok: others hold the lock
  {"event": "leader", "identity": "web-2:4711"}
      elect: the current leader, then each new one; null if there is none
  {"event": "skipped", "why": "done", "by": "web-2:4711", "since":
   "2026-01-31T00:00:02.123000+00:00"}
      once: it is not this host's turn. why is running or done
  {"event": "interrupted"}
      once: the command exited with 0 after being told to stop, so the run
      failed
  {"event": "acquired", "token": 4294967298, "node": "/locks/report/_c_..."}
      the lock is acquired
  {"event": "losing", "why": "..."}
      no server responds: the group gets SIGTERM
  {"event": "kept"}
      servers respond again: the lock is kept
  {"event": "lost", "why": "..."}
      the lock is lost: the group gets SIGTERM
  {"event": "max_hold"}
      --max-hold is exceeded: the group gets SIGTERM
  {"event": "killed"}
      the group gets SIGKILL
  {"event": "outlived", "group": 4712}
      the command exited a second ago, but this group of its descendants still runs
  {"event": "ended", "code": 0}
      the command has exited; after a signal or a loss, so have its descendants

Any command may print a warning event with a message. If no server responds,
inspect --watch and metrics --port print {"event": "unanswered", "code":
"..."} and continue. metrics also has the events answered and, with a message,
unreadable.

Errors, including usage errors, are {"error": {"code": "TIMEOUT", "message":
"..."}} on stderr. The code is one of the library's, or one of these:

  NOT_FOUND
      the command to run, the value or the holder does not exist
  NOT_EXECUTABLE
      the command cannot be run
  RESULT_LOST
      the result could not be written to stdout
  CANNOT_LISTEN
      metrics cannot open its port
  NOT_STARTED, PORT_TAKEN, ENDED
      dev cannot run its server
""",
}
