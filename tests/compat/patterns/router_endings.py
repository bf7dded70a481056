"""Programs whose Router process, or whose Router, ends while they are busy."""

import asyncio
import sys
import tempfile
from contextlib import AsyncExitStack, suppress
from pathlib import Path

import grpc

from compat.patterns.catalog import pattern
from forebay.client.router import DroppedError, Process
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.pb.router.v1.router_pb2_grpc import RouterServiceStub
from support.router.server import RouterProcess

RESENDING_PROGRAM = """
import asyncio, sys
from forebay.client.router import Dropped, Process, ProcessSettings

def resend(thread, event):
    if isinstance(event, Dropped):
        thread.send(event.recipient, "ball")

async def bounce(thread, message):
    await asyncio.sleep(0.01)
    thread.send(message.sender, "ball")

async def main():
    async with Process.connect(sys.argv[1], "game", settings=ProcessSettings(shutdown_timeout=1)) as process:
        ping = await process.thread("ping", bounce, on_event=resend)
        await process.thread("pong", bounce, on_event=resend)
        for _ in range(10):
            ping.send("pong", "ball")
        await asyncio.sleep(0.05)
        print("leaving", flush=True)

asyncio.run(main())
"""


@pattern("at most one is lost")
async def pipeline_that_ends_with_a_manual_ack_stage(site):
    async def parse(thread, message):
        thread.send("pipeline-archive", "record", message.body)
        await asyncio.sleep(0.01)

    async def archive(thread, message):
        archived.append(message.body)
        thread.ack(message)
        has_begun.set()

    archived, has_begun = [], asyncio.Event()
    async with Process.connect(site.router, "pipeline-source") as source:
        producer = await source.thread("pipeline-source")
        async with Process.connect(site.router, "pipeline") as stage:
            await stage.thread("pipeline-archive", archive, manual_ack=True)
            await stage.thread("pipeline-parse", parse)
            receipts = [producer.send_confirmed("pipeline-parse", "line") for _ in range(50)]
            await has_begun.wait()
        outcomes = await asyncio.gather(*receipts, return_exceptions=True)
    lost = sum(not isinstance(each, DroppedError) for each in outcomes) - len(archived)
    return "at most one is lost" if lost <= 1 else f"{lost} are lost"


@pattern(200)
async def import_that_drains_and_then_ends_its_local_collector(site):
    async def collect(thread, message):
        rows.append(message.body)

    rows = []
    async with Process.connect(site.router, "import") as process:
        collector = await process.thread("import-collector", collect)
        reader = await process.thread("import-reader")
        for _ in range(200):
            reader.send("import-collector", "row")
            await reader.drain()
        await process.flush()
        await collector.end()
    return len(rows)


@pattern(0)
async def process_that_ends_while_it_resends_dropped_messages(site):
    """It runs in a process of its own, because the fault blocks the event loop."""
    command = [sys.executable, "-c", RESENDING_PROGRAM, site.router]
    program = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    try:
        await program.stdout.readline()
        return await asyncio.wait_for(program.wait(), 30)
    finally:
        with suppress(ProcessLookupError):
            program.kill()
        await program.wait()


@pattern({"catalog": "answers", "pool": "answers"})
async def subscriber_with_one_long_job_while_its_router_stops(site):
    async with AsyncExitStack() as stack:
        routers = await _start_two_routers(stack)
        stubs = [RouterServiceStub(await stack.enter_async_context(each.open_channel())) for each in routers]
        callers = [_Caller(stubs[1], "catalog", None), _Caller(stubs[1], "pool", pb.DISTRIBUTION_ONE_MEMBER)]
        for caller, start in zip(callers, [{"name": "catalog"}, {"groups": ["pool"]}], strict=True):
            has_long_job = asyncio.Event()
            stack.callback(asyncio.create_task(_answer_lookups(stubs, start, has_long_job)).cancel)
            while await caller.ask("lookup").code() is not grpc.StatusCode.OK:  # noqa: ASYNC110
                await asyncio.sleep(0.1)
            stack.callback(caller.ask("export", seconds=60).cancel)
            await has_long_job.wait()
        routers[0].terminate()
        results = await asyncio.gather(*(caller.look_up_for_a_while() for caller in callers))
    return dict(zip(["catalog", "pool"], results, strict=True))


async def _start_two_routers(stack):
    directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    routers = [RouterProcess(directory / name, name) for name in ("east-0", "east-1")]
    for router, peer in zip(routers, reversed(routers), strict=True):
        router.directory.mkdir()
        router.spec["peers"], router.spec["domain"] = [peer.address], "east"
        router._command = True
        stack.push_async_callback(router.kill)  # A second SIGTERM could hit one that is just exiting.
    await asyncio.gather(*(router.start(within=120) for router in routers))
    return routers


async def _answer_lookups(stubs, start, has_long_job):
    stub = stubs[0]
    while True:
        with suppress(grpc.RpcError, asyncio.InvalidStateError):
            stream = stub.Subscribe()
            await stream.write(pb.SubscribeRequest(start=pb.Subscription(**start)))
            async for response in stream:
                for delivery in response.deliveries:
                    if delivery.message.name == "export":
                        has_long_job.set()
                    else:
                        await stream.write(pb.SubscribeRequest(acks=[pb.Ack(id=delivery.id, reply=delivery.message)]))
        stub = stubs[1]
        await asyncio.sleep(0.05)


class _Caller:
    def __init__(self, stub, recipient, distribution):
        self._stub, self._to = stub, {"recipient": recipient, "distribution": distribution}

    def ask(self, name, seconds=5):
        request = pb.RequestRequest(sender=name, message=pb.Message(name=name), **self._to)
        return self._stub.Request(request, timeout=seconds)

    async def look_up_for_a_while(self):
        """Allow for the few requests that the stop can interrupt."""
        calls = []
        for _ in range(30):
            calls.append(self.ask("lookup"))
            await asyncio.sleep(0.1)
        failed = [code for call in calls if (code := await call.code()) is not grpc.StatusCode.OK]
        return "answers" if len(failed) <= 10 else f"{len(failed)} requests fail"
