"""The Store's senders and receivers."""

import asyncio
import os
import threading
import time

from forebay.client import Store, make_message
from forebay.client.sync import SyncStore
from integration.endings.command_row import CommandRow
from integration.endings.program import SLOW_SECONDS, Ending
from integration.endings.row import Row
from support.store.server import StoreServer


class StoreRow(Row):
    async def prepare(self):
        server = StoreServer(self.directory)
        server.queue("jobs")
        await self.serve(server)

    async def stored(self):
        async with self.server.client() as store:
            return [delivery.message.body async for delivery in store.browse("jobs")]

    async def collect(self):
        self.journal.note("kept", *await self.stored())


class Publisher(StoreRow):
    covers = ("store.publisher.Publisher",)
    usual = (Ending.EXIT, Ending.ERROR)

    @staticmethod
    async def program(run):
        async with Store.connect(run.address) as store, store.publisher() as publisher:
            await publisher.send([make_message("jobs", item) for item in run.items])
            run.journal.note("sent", *run.items)
            await run.end()


class PublishingTasks(StoreRow):
    covers = ("store.client.Store",)
    usual = (Ending.RETURN,)

    @staticmethod
    async def program(run):
        async with Store.connect(run.address) as store:
            publishing = asyncio.gather(*(store.publish("jobs", item) for item in run.items))
            await asyncio.sleep(0)
            run.journal.note("sent", *run.items)
            await run.end()
        await publishing


class BlockingPublisher(StoreRow):
    """Other threads are in `publish` when the block ends."""

    covers = ("sync.store.SyncStore",)
    usual = (Ending.RETURN,)

    @staticmethod
    def program(run):
        with SyncStore(run.address) as store:
            store.publish("jobs", run.items[0])
            for item in run.items[1:]:
                threading.Thread(target=store.publish, args=("jobs", item), daemon=True).start()
            while store._client._publisher._submitted < len(run.items):
                os.sched_yield()
            run.journal.note("sent", *run.items)
            run.end_blocking()


class Caller(StoreRow):
    covers = ("store.client.Store",)
    endings = (Ending.RESTART,)
    usual = ()

    async def prepare(self):
        async def answer(job):
            await self.journal.handle(job.body)
            job.reply(job.body)

        await super().prepare()
        store = await self.stack.enter_async_context(self.server.client())
        await self.stack.enter_async_context(store.worker("jobs", answer))

    @staticmethod
    async def program(run):
        async with Store.connect(run.address) as store:
            replies = asyncio.gather(*(store.request("jobs", item, timeout=120) for item in run.items))
            run.journal.note("sent", *run.items)
            await run.receive()
            assert [reply.body for reply in await replies] == run.items

    async def collect(self):
        """Count only what the worker has answered."""


class ReceiverRow(StoreRow):
    may_lose = ()
    may_repeat = (Ending.SERVICE_RESTART,)

    async def feed(self, run):
        async with self.server.client() as store:
            await store.publish_many([make_message("jobs", item) for item in run.items])
        self.journal.note("sent", *run.items)


class Consumer(ReceiverRow):
    covers = ("store.consumer.Consumer",)

    @staticmethod
    async def program(run):
        async with Store.connect(run.address) as store, store.consume("jobs") as jobs:
            run.mark("ready")
            async for job in jobs:
                await run.journal.handle(job.body)
                job.ack()
                if job.body == run.items[2]:
                    break
            await run.end()


class NoAckConsumer(ReceiverRow):
    """It has no callback, so what the program does not read can only be logged."""

    endings = may_lose = (Ending.RETURN, Ending.EXIT, Ending.SIGTERM, Ending.ERROR, Ending.CTRL_C)

    @staticmethod
    async def program(run):
        async with Store.connect(run.address) as store, store.consume("jobs", no_ack=True) as jobs:
            run.mark("ready")
            job = await anext(aiter(jobs))
            await run.journal.handle(job.body)
            await run.end()


class BlockingConsumer(ReceiverRow):
    """It is never closed."""

    covers = ("sync.store.SyncConsumer",)

    @staticmethod
    def program(run):
        run.mark("ready")
        for job in SyncStore(run.address).consume("jobs"):
            run.journal.handle_blocking(job.body)
            job.ack()
            if job.body == run.items[2]:
                break
        run.end_blocking()


class Worker(ReceiverRow):
    covers = ("store.worker.Worker",)

    @staticmethod
    async def program(run):
        async def work(job):
            await run.journal.handle(job.body)

        async with Store.connect(run.address) as store, store.worker("jobs", work):
            await run.receive()


class BlockingWorker(ReceiverRow):
    covers = ("sync.worker.SyncWorker",)

    @staticmethod
    def program(run):
        with SyncStore(run.address) as store, store.worker("jobs", lambda job: run.journal.handle_blocking(job.body)):
            run.receive_blocking()


class UnclosedWorker(ReceiverRow):
    """The program ends while a job has had its effect, and its handler has yet to return."""

    usual = (Ending.RETURN,)
    may_lose = (Ending.ERROR, Ending.CTRL_C)
    may_repeat = (*may_lose, Ending.SERVICE_RESTART)

    @staticmethod
    def program(run):
        def work(job):
            run.journal.note("handled", job.body)
            time.sleep(10 * SLOW_SECONDS)

        SyncStore(run.address).worker("jobs", work).start()
        run.receive_blocking()


class PublishCommand(CommandRow, StoreRow):
    """It reads a pipe, which stays open until the command is to end by itself."""

    covers = ("store publish",)
    usual = ()

    async def arguments(self, run):
        path = self.directory / f"input-{run.number}"
        os.mkfifo(path)
        self.pipe = self.stack.enter_context(path.open("r+b", buffering=0))
        self.pipe.write(b"".join(item + b"\n" for item in run.items))
        self.journal.note("sent", *run.items)
        return ["jobs", path, "--lines"]

    async def is_busy(self, run):
        has_begun = run.items[0] in await self.stored()
        if has_begun and run.ending is Ending.RETURN:
            self.pipe.close()
        return has_begun

    async def release(self, run, process):
        self.pipe.close()


class ConsumeCommand(CommandRow, ReceiverRow):
    covers = ("store consume",)
    endings = (Ending.RETURN, Ending.SIGTERM, Ending.CTRL_C, Ending.RESTART)
    may_lose = ()
    count = 2000

    async def arguments(self, run):
        return ["jobs"] if self.is_interrupted(run) else ["jobs", "--limit", 10]

    async def is_busy(self, run):
        return bool(self.output.read_bytes())

    async def collect(self):
        for output in self.directory.glob("output-*"):
            self.journal.note("handled", *output.read_bytes().split())
        await super().collect()


ROWS = [
    Publisher,
    PublishingTasks,
    BlockingPublisher,
    Caller,
    Consumer,
    NoAckConsumer,
    BlockingConsumer,
    Worker,
    BlockingWorker,
    UnclosedWorker,
    PublishCommand,
    ConsumeCommand,
]
ADMINISTRATION = """
    browse status top queues queue exchanges bindings declare-queue purge release delete-queue delete-exchange
    delete-binding connections client-events close-connection sessions delete-session delete-sessions retained
    delete-retained promote errors trace
"""
EXEMPT = {
    "it holds no messages": tuple(f"store {name}" for name in ADMINISTRATION.split()),
    "it runs the jobs of a worker, which has its own rows": ("store.job_executor.JobExecutor",),
    "it is a single call, which is at most once": ("store get",),
    "its source keeps each message until the copy is stored": ("store replay",),
    "it is a single call, and the Store moves the messages": ("store resend",),
}
