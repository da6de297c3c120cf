"""Allows each address ten requests a minute across all hosts. See docs/frameworks.md."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from fastapi import Depends, FastAPI, HTTPException, Request, Response
from zkcoord import aio, key_path

PROXIES = {"", "127.0.0.1", "::1"}


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    """Connects without waiting, so that the app can start during an outage."""
    async with aio.connect(
        os.environ.get("ZKCOORD_HOSTS", "localhost:2181"), wait=False
    ) as app.state.zkcoord:
        yield


async def limited(request: Request, response: Response) -> None:
    """Takes a permit for the caller's address, or responds with 429."""
    address = request.client.host if request.client else ""
    if address in PROXIES:
        address = ",".join(request.headers.getlist("X-Forwarded-For")).split(",")[-1].strip()
    path = key_path("/limits/api", f"ip-{address}")
    limiter = request.app.state.zkcoord.rate_limiter(path, permits=10, per=60, on_unreachable="allow")
    decision = await limiter.check(timeout=0.5)
    if not decision:
        raise HTTPException(429, "too many requests", decision.headers())
    response.headers.update(decision.headers())


app = FastAPI(lifespan=lifespan, dependencies=[Depends(limited)])


@app.get("/")
async def hello() -> str:
    """Stands for your own routes."""
    return "hello"
