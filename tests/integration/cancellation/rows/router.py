"""A Router's processes, and its administrative client."""

from contextlib import aclosing, asynccontextmanager

from forebay.client.router import Process, RouterClient, Thread
from integration.cancellation.matrix import Rows, World
from support.router.server import RouterProcess

ROWS = Rows()


class RouterWorld(World):
    def __init__(self, server, client, process, caller):
        self.server, self.client, self.process, self.caller = server, client, process, caller
        self.confirmations = []

    async def state(self):
        processes = sorted((each.process, each.threads) for each in (await self.client.router()).processes)
        return processes, set(self.process.threads), sum(not each.done() for each in self.confirmations)

    async def bystander(self):
        assert (await self.caller.request("echo", "ping", b"bystander", timeout=120)).body == b"bystander"


async def echo(thread, message):
    thread.reply(message, "echo", message.body)


@asynccontextmanager
async def world(directory, _redis=""):
    server = RouterProcess(directory, "main")
    await server.start()
    try:
        async with (
            RouterClient.connect(server.address) as client,
            server.process("far") as far,
            server.process("shared") as process,
        ):
            await far.thread("echo", echo)
            caller = await process.thread("caller")
            caller.raise_alarm("standing")
            yield RouterWorld(server, client, process, caller)
    finally:
        await server.close()


@ROWS.add(Process.__aenter__, Process.__aexit__, Process.flush)
async def own_process(world):
    async with world.server.process(world.name) as process:
        thread = await process.thread(world.name, echo)
        world.confirmations.append(thread.send_confirmed("echo", "ping"))
        world.confirmations[-1].add_done_callback(lambda outcome: outcome.exception())
        await process.flush()


@ROWS.add(Process.thread, Process.flushed, Thread.drain, Thread.end, Thread.wait)
async def thread(world):
    thread = await world.process.thread(world.name, echo)
    try:
        thread.send("echo", "ping")
        await thread.drain()
        await world.process.flushed(thread)
    finally:
        await thread.end()
    await thread.wait()
    while world.name in world.process.threads:  # The name is freed just after the end.
        await world.caller.drain()


@ROWS.add(Thread.send_confirmed)
async def send_confirmed(world):
    await world.caller.send_confirmed("echo", "ping")


@ROWS.add(RouterClient.watch_alarms)
async def watch_alarms(world):
    async with aclosing(world.client.watch_alarms()) as alarms:
        await anext(alarms)


@ROWS.add(RouterClient.trace)
async def trace(world):
    async with aclosing(world.client.trace()) as batches:
        await anext(batches)


@ROWS.add(RouterClient.__aenter__, RouterClient.__aexit__, RouterClient.close, RouterClient.router)
async def own_client(world):
    async with RouterClient.connect(world.server.address) as client:
        await client.router()


ROWS.single("caller", Thread.request, "echo", "ping")
ROWS.single("client", RouterClient.threads)
ROWS.single("client", RouterClient.alarms)
ROWS.single("client", RouterClient.clear_alarm, "absent", "nobody")
