"""The Router's senders and receivers. `test_rollout.py` has those with stubs."""

import asyncio

from forebay.client.router import Crashed, Process
from forebay.client.sync import SyncProcess
from integration.endings.command_row import CommandRow
from integration.endings.program import Ending
from integration.endings.row import Row
from support.common.eventually import eventually
from support.router.server import RouterProcess


async def start_worker(process, name, journal):
    async def work(thread, message):
        await journal.handle(message.body)
        thread.reply(message, "done", message.body)

    worker = await process.thread(name, work)
    worker.join("pool")
    await process.synchronize(worker)


async def send_items(process, name, run, recipient):
    items = {}

    def report(thread, event):
        if not isinstance(event, Crashed):
            run.journal.note("reported", items[event.original_marker])

    thread = await process.thread(name, on_event=report)
    for item in run.items:
        items[thread.send(recipient, "job", item, balanced=recipient == "pool")] = item
    run.journal.note("sent", *run.items)


class RouterRow(Row):
    covers = ("router.process.Process",)

    async def prepare(self):
        await self.serve(RouterProcess(self.directory, "east"))
        self.peer = await self.stack.enter_async_context(Process.connect(self.address, "peer"))
        await start_worker(self.peer, "worker", self.journal)

    async def release(self, run, process):
        async def all_are_back():
            return len((await self.server.view()).processes) == 2

        await eventually(lambda: not process.running or all_are_back())
        await super().release(run, process)


class Sender(RouterRow):
    @staticmethod
    async def program(run):
        async with Process.connect(run.address, "shop") as process:
            await send_items(process, "shop", run, "worker")
            await run.end()


class PoolProducer(RouterRow):
    usual = (Ending.EXIT, Ending.ERROR, Ending.SERVICE_RESTART)

    @staticmethod
    async def program(run):
        async with Process.connect(run.address, "shop") as process:
            await send_items(process, "shop", run, "pool")
            await run.end()


class Caller(RouterRow):
    """The replies to an interrupted run arrive while the next one waits for its own."""

    endings = (Ending.RESTART, Ending.SERVICE_RESTART)
    usual = (Ending.RESTART,)

    async def prepare(self):
        async def quote(thread, request):
            await eventually(lambda: self.journal.read("may-answer"))
            await self.journal.handle(request.body)
            thread.reply(request, "price", request.body)

        await super().prepare()
        await self.peer.thread("prices", quote)

    @staticmethod
    async def program(run):
        async with Process.connect(run.address, "shop") as process:
            shop = await process.thread("shop")
            replies = asyncio.gather(*(shop.request("prices", "quote", item) for item in run.items))
            run.journal.note("sent", *run.items)
            await asyncio.sleep(0)
            await process.flush()
            if run.ending is not Ending.CTRL_C:
                run.mark("may-answer")
            await run.end()
            assert [reply.body for reply in await replies] == run.items


class Pipeline(RouterRow):
    """Threads of one process, which pass the items on to each other."""

    @staticmethod
    async def program(run):
        async def forward(thread, message):
            await asyncio.sleep(0.01)
            thread.send("last", "job", message.body)

        async with Process.connect(run.address, "shop") as process:
            await start_worker(process, "last", run.journal)
            await process.thread("middle", forward)
            await send_items(process, "first", run, "middle")
            await run.end()


class Receiver(RouterRow):
    usual = (Ending.SIGTERM, Ending.CTRL_C)
    recipient = "billing"

    @staticmethod
    async def program(run):
        async with Process.connect(run.address, "billing") as process:
            await start_worker(process, "billing", run.journal)
            await run.receive()

    async def feed(self, run):
        await send_items(self.peer, f"shop-{run.number}", run, self.recipient)


class BlockingReceiver(Receiver):
    usual = (Ending.RETURN,)

    @staticmethod
    async def program(run):
        async with Process.connect(run.address, "billing") as process:
            await process.thread("billing", lambda _, message: run.journal.handle_blocking(message.body))
            await run.receive()


class PoolWorker(Receiver):
    usual = (Ending.SIGTERM,)
    recipient = "pool"
    count = 50


class SyncSender(RouterRow):
    covers = ("sync.router.SyncProcess", "sync.router.SyncThread")

    @staticmethod
    def program(run):
        def report(thread, event):
            if not isinstance(event, Crashed):
                run.journal.note("reported", items[event.original_marker])

        items = {}
        with SyncProcess(run.address, "shop") as process:
            thread = process.thread("shop", on_event=report)
            for item in run.items:
                items[thread.send("worker", "job", item)] = item
            run.journal.note("sent", *run.items)
            run.end_blocking()


class SyncReceiver(Receiver):
    usual = (Ending.SIGTERM,)

    @staticmethod
    def program(run):
        with SyncProcess(run.address, "billing") as process:
            process.thread("billing", lambda _, message: run.journal.handle_blocking(message.body))
            run.receive_blocking()


class SendCommand(CommandRow, RouterRow):
    covers = ("router send",)
    count = 1

    async def arguments(self, run):
        async def hold(thread, message):
            run.mark("busy")
            if not self.is_interrupted(run):
                await eventually(lambda: run.ending is Ending.RETURN or run.has_reached("released"))
                await self.journal.handle(message.body)
                thread.ack(message)

        holder = await self.peer.thread(f"holder-{run.number}", hold, manual_ack=True)
        self.journal.note("sent", *run.items)
        return [holder.name, "job", run.items[0].decode(), "--handled", "2m", "--from", "shop"]


ROWS = [
    Sender,
    PoolProducer,
    Caller,
    Pipeline,
    Receiver,
    BlockingReceiver,
    PoolWorker,
    SyncSender,
    SyncReceiver,
    SendCommand,
]
EXEMPT = {
    "it only observes": ("router.router_client.RouterClient", "router threads", "router alarms", "router trace"),
    "it is a part of the blocking clients": (
        "sync.callback_thread.CallbackThread",
        "sync.router._BackgroundProcess",
        "sync.router._ProcessOpener",
        "sync.wrapping.SyncHandle",
    ),
}
