"""A TCP proxy for the outages that the test kit's proxy cannot stage."""

from __future__ import annotations

import asyncio
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, suppress
from time import monotonic


class FaultyProxy:
    """Forwards connections to one server, from the address ``source``."""

    def __init__(self, upstream: str, source: str) -> None:
        self._upstream = upstream
        self._source = source
        self._clients: list[StreamWriter] = []
        self._silenced: set[StreamWriter] = set()
        self._response_delay = self._handshake_time = 0.0
        self._late_until = self._silent_until = self._busy_until = 0.0

    @asynccontextmanager
    async def listen(self) -> AsyncIterator[str]:
        """Yields the address for clients."""
        with closing(await asyncio.start_server(self._serve, "127.0.0.1", 0, backlog=2000)) as server:
            yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}"

    def delay_responses(self, delay: float, seconds: float) -> None:
        """Delays each response, but not beyond the end of these seconds."""
        self._response_delay, self._late_until = delay, monotonic() + seconds

    def silence(self, seconds: float) -> None:
        """Discards all data for a time. A connection that has lost some stays silent for good."""
        self._silent_until = monotonic() + seconds

    def reset(self, handshake_time: float) -> None:
        """Ends all connections. From now on, each handshake holds up all later requests for this time."""
        self._handshake_time = handshake_time
        for client in self._clients:
            client.transport.abort()

    async def _serve(self, requests: StreamReader, client: StreamWriter) -> None:
        self._clients.append(client)
        work = self._handshake_time

        def request_due() -> float:
            nonlocal work
            self._busy_until, work = max(self._busy_until, monotonic()) + work, 0
            return self._busy_until

        def response_due() -> float:
            return min(monotonic() + self._response_delay, self._late_until)

        async def copy(source: StreamReader, sink: StreamWriter, due: Callable[[], float]) -> None:
            sending: asyncio.Task[None] | None = None
            with suppress(OSError):
                while data := await source.read(65536):
                    if monotonic() < self._silent_until:
                        self._silenced.add(client)
                    if client not in self._silenced:
                        sending = asyncio.create_task(_send(sink, data, due(), after=sending))
            if sending:
                await sending
            if sink not in self._silenced:
                sink.close()

        with suppress(OSError, asyncio.CancelledError), closing(client):
            host, port = self._upstream.split(":")
            responses, server = await asyncio.open_connection(host, port, local_addr=(self._source, 0))
            await asyncio.gather(copy(requests, server, request_due), copy(responses, client, response_due))


async def _send(sink: StreamWriter, data: bytes, due: float, after: asyncio.Task[None] | None) -> None:
    if after:
        await after
    await asyncio.sleep(due - monotonic())
    if not sink.is_closing():
        sink.write(data)
