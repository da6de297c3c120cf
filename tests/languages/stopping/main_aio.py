"""A program that is stopped, with asyncio. ../stopping.test.mjs describes it."""

import asyncio
import signal
import threading

import main as blocking
import zkcoord
from main import CALLS, HOSTS, PATH, POLL, SESSION_MS, WHAT, WHEN, WHO, is_cued, said, say
from zkcoord import aio


async def wait_for(cue: str) -> None:
    while not is_cued(cue):
        await asyncio.sleep(POLL)


class Program:
    def __init__(self, client: aio.Client) -> None:
        self.client = client
        self.job = client.once(PATH, every=86400)
        self.election, self.shards = client.election(PATH), client.shards(PATH, 1)
        self.running = asyncio.create_task(self.run())

    async def stop(self, guard: aio.Guard | None = None) -> None:
        await wait_for("stop")
        if WHO == "cancel":
            self.running.cancel()
        say("stopping")
        if guard and WHO == "max_hold":
            guard.max_hold(0.001)
        try:
            if CALLS.startswith("leave"):
                getattr(self, WHAT, self.job).leave()
            if "close" in CALLS:
                await self.client.close()
        finally:  # a function that closes its client is cancelled
            if CALLS == "close,leave":
                getattr(self, WHAT, self.job).leave()
            say("stopped")

    async def work(self, guard: aio.Guard | None = None) -> None:
        if "called" in said:
            say("again")
            return
        say("called")
        try:
            if WHEN == "on_error":
                raise RuntimeError("failure")
            if WHO in ("itself", "max_hold"):
                await self.stop(guard)
            if guard and WHEN == "write":
                await wait_for("write")
                say("writing")
                await guard.set_data(f"{PATH}-progress", b"1")
            while not is_cued("finish"):
                if guard and not guard.is_held:
                    say("told")
                await asyncio.sleep(POLL)
        except asyncio.CancelledError:
            say("told")
            await wait_for("finish")
            raise
        finally:
            say("ended")

    async def report(self, *_: object) -> None:
        say("reports")
        if WHO == "itself":
            await self.stop()
        await wait_for("finish")

    async def run(self) -> None:
        await wait_for("start")
        on_error = self.report if WHEN == "on_error" else None
        match WHAT:
            case "locked":
                await self.client.mutex(PATH).locked(self.work)()
            case "with":
                async with self.client.mutex(PATH) as guard:
                    await self.work(guard)
            case "once":
                await self.job.run(self.work, timeout=None)
            case "serve":
                await self.job.serve(self.work, on_error=on_error)
            case "election":
                await self.election.run(self.work, on_error=on_error)
            case "shards":
                await self.shards.run(lambda _, guard: self.work(guard), on_error=on_error)


async def main() -> None:
    program = Program(await aio.connect(HOSTS, session_timeout=int(SESSION_MS) / 1000))
    if WHO == "exit":
        say("ready")
        await program.running
        return
    async with asyncio.TaskGroup() as tasks:
        asyncio.get_running_loop().add_signal_handler(
            signal.SIGTERM, lambda: tasks.create_task(program.stop())
        )
        if WHO in ("other", "cancel"):
            tasks.create_task(program.stop())
        say("ready")
        try:
            await program.running
            say("returns")
        except zkcoord.ZkcoordError as error:
            say(f"raises {error.code}")
        except asyncio.CancelledError:
            say("raises CANCELLED")
        await wait_for("exit")


if WHO == "exit":
    threading.Thread(target=asyncio.run, args=[main()], daemon=True).start()
    blocking.wait_for("stop")
    say("stopping")
else:
    asyncio.run(main())
