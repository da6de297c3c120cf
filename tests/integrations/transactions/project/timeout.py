"""Times the latest request out on SIGALRM."""

import asyncio
import signal

from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send


def with_timeout(app: ASGIApp) -> ASGIApp:
    """Returns a middleware that cancels the request, as ``asyncio.wait_for`` does."""

    async def middleware(scope: Scope, receive: Receive, send: Send) -> None:
        try:
            async with asyncio.timeout(None) as limit:
                asyncio.get_running_loop().add_signal_handler(signal.SIGALRM, limit.reschedule, 0)
                await app(scope, receive, send)
        except TimeoutError:
            if not limit.expired():
                raise
            await Response(status_code=504)(scope, receive, send)

    return middleware
