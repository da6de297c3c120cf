"""One client for each process, for asyncio programs that have no place to connect."""

from typing import Unpack
from weakref import WeakKeyDictionary

from zkcoord import _arguments, shared
from zkcoord._interpreter.secrets import takes_secrets
from zkcoord.aio.client import Client
from zkcoord.client import Client as BlockingClient

_twins: WeakKeyDictionary[BlockingClient, Client] = WeakKeyDictionary()


@takes_secrets
def shared_client(hosts: str, **options: Unpack[shared._Options]) -> Client:
    """Returns this process's client for these arguments, and connects on first use. It is not awaited.

    As :func:`zkcoord.shared_client`, whose session it shares: closing either client closes both. Call it wherever you
    need the client, in any event loop or outside one. The end of an ``async with`` block leaves the client open.

    Args:
        hosts: The servers, as for :func:`connect`.
        **options: Those of :func:`connect`, except that ``wait`` must be ``False``, which is the default. The client's
            calls wait for a server within their own timeouts.

    Raises:
        InvalidArgument: An argument is invalid.

    Example::

        await aio.shared_client("zk1:2181,zk2:2181/app").counter("/counters/runs").increment()
    """
    if options.get("wait") is True:
        problem = "would block the event loop; omit it, or await aio.connect()"
        raise _arguments.invalid("wait", True, problem, "value")
    blocking = shared.shared_client(hosts, **options)
    if client := _twins.get(blocking):
        return client
    new = Client(blocking._native, hosts)
    new._is_shared = True
    return _twins.setdefault(blocking, new)
