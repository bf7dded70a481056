"""The share of a Store's CPU time that the accounting of 20 limited virtual hosts takes during AMQP publishes.

It is timed within the Store, because two runs differ by more than it costs. The result includes the reading of the
clock, and so is an upper bound. Quotas other than that of stored bytes do no work for a message.
"""

import asyncio
import mmap
import tempfile
import time
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path

from pika import frame
from pika.spec import Basic, BasicProperties, Queue

from forebay.store.tenancy.disk_shares import DiskShares
from support.peers.amqp_client import connect_amqp
from support.store.server import StoreServer

HOSTS, BODY = 20, bytes(200)
CASES = {"one at a time": (1, 1, 5000), "1,000 at a time": (1, 1000, 400), "1,000 over 200 queues": (200, 1000, 50)}
"""Queues, messages per batch, and batches."""


class TimedStore(StoreServer):
    def factory(self):
        (path := self.directory / "nanoseconds").write_bytes(bytes(8))
        return partial(with_timers, super().factory(), path)

    def cpu_seconds(self):
        """Return the CPU time of the accounting, and of the event loop, which limits the throughput."""
        accounting = memoryview((self.directory / "nanoseconds").read_bytes()).cast("Q")[0]
        return accounting / 1e9, int(Path(f"/proc/{self.pid}/schedstat").read_text().split()[0]) / 1e9


def with_timers(factory, path):
    def timed(function):
        def call(*arguments):
            started = time.thread_time_ns()
            function(*arguments)
            total[0] += time.thread_time_ns() - started

        return call

    with path.open("r+b") as file:
        total = memoryview(mmap.mmap(file.fileno(), 8)).cast("Q")
    DiskShares.check = timed(DiskShares.check)
    DiskShares.review = timed(DiskShares.review)
    return factory()


def publish_frames(queue):
    header = frame.Header(1, len(BODY), BasicProperties(delivery_mode=2))
    parts = frame.Method(1, Basic.Publish(routing_key=queue)), header, frame.Body(1, BODY)
    return b"".join(each.marshal() for each in parts)


async def measure(server, queues, batch, batches):
    """Return both of `cpu_seconds`, in microseconds per message."""
    data = b"".join(publish_frames(f"q{number % queues}") for number in range(batch))
    async with connect_amqp(server.amqp_port, host="team-0") as client:
        for number in range(queues):
            await client.call(Queue.Declare(queue=f"q{number}", durable=True))
        before = server.cpu_seconds()
        for sent in range(batch, batch * batches + 1, batch):
            client.writer.write(data)
            while (await client.read()).delivery_tag < sent:
                pass
        after = server.cpu_seconds()
        await client.call(Queue.Purge(queue="q0"))
    return [(new - old) / (batch * batches) * 1e6 for old, new in zip(before, after, strict=True)]


async def start(stack):
    hosts = [{"name": f"team-{number}", "limits": {"maxStoredBytes": "1GiB"}} for number in range(HOSTS)]
    server = TimedStore(Path(stack.enter_context(tempfile.TemporaryDirectory())), virtualHosts=hosts)
    server.enable_amqp()
    stack.push_async_callback(server.kill)
    await server.start()
    async with server.client() as store:
        for host in hosts:
            await store.declare_queue(f"{host['name']}::idle")
            await store.publish("idle", BODY, exchange=f"{host['name']}::")
    return server


async def main():
    async with AsyncExitStack() as stack:
        server = await start(stack)
        for name, case in CASES.items():
            accounting, total = await measure(server, *case)
            print(f"{name}: {accounting:.2f} of {total:.1f} µs per message, {accounting / total:.1%}")


if __name__ == "__main__":
    asyncio.run(main())
