"""The code that depends on CPython's internals. Check its assumptions for each new Python, and add no more.

These files decide an outcome:

- ``success.py``: whether a job that ends in ``sys.exit`` has succeeded, was stopped or has failed. It assumes that a
  signal handler's frame is in the traceback, and still holds the signal's number and the interrupted frame. It errs
  if a job calls its own signal handler. It assumes that gevent and eventlet suspend a greenlet in a ``switch`` method.
  The same test of frames tells whether a handler is closing the client, and so has interrupted a guard's code.
- ``compiled.py``: whether a handler that Cython or mypyc has compiled has ended a job. It assumes the names that they
  give to frames and classes. It errs if the job exits through a function with the handler's name and module, or if the
  job both installs and removes the handler.
- ``entered.py``: which guard the end of ``with lock:`` releases. It assumes that ``with`` and the exit stacks load
  ``__exit__`` just before they call ``__enter__``, on the same thread.
- ``signals.py``: whether a block releases its lock if a signal arrives as it ends. It assumes that pending handlers
  run on entering a Python function but not a native one.
- ``bare_guards.py``: whether garbage collection keeps a lock. It assumes that no handler runs on returning from a
  Python function, on unpacking, or on loading and storing an attribute. It errs if a handler raises just as a call
  with ``**`` returns the guard, or if a debugger has read the guard's attributes.
- ``task_groups.py``: whether a task counts as cancelled already when its lock is lost. It replaces ``task.cancel``,
  and assumes two private names of ``TaskGroup``. It can go once we require Python 3.13.

This decides only a message, unless the program turns warnings into errors:

- ``stack.py``: the line that a warning names, and whether a dropped guard gets one. It assumes that ``__del__`` has
  no calling frame once the program has ended.

These decide neither an outcome nor a warning:

- ``origin.py`` and the native ``frames.rs`` find the lines that ``zkcoord why`` shows. They assume that a code object
  and ``f_lasti`` fix the line.
- ``methods.py`` sets asyncio's private mark of a coroutine function for mocks, which can go once we require Python
  3.12. It assumes that mock's autospec trusts ``__class__``.
- ``secrets.py`` removes our variables from a traceback. It assumes that a cleared frame keeps its code and its line.
- ``decision.py`` saves time. It assumes that ``__class__`` can be assigned between classes with equal slots.

Elsewhere the package relies on a few undocumented names: ``asyncio._get_running_loop`` and ``_queue`` in ``_runtime``,
``<genexpr>`` in ``_arguments``, and argparse's lists of actions in ``cli``.
"""
