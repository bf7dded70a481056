"""The CPU time that the accounting of virtual hosts adds to a confirmed AMQP publish.

Two Stores with the same 20 limited virtual hosts take turns. In one, the measurement of stored bytes is removed; the
other quotas do no work for a message.
"""

import asyncio
import tempfile
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from statistics import median, quantiles

from pika import frame
from pika.spec import Basic, BasicProperties, Queue

from forebay.store.queueing.memory.usage import MemoryMonitor
from forebay.store.tenancy.disk_shares import DiskShares
from support.peers.amqp_client import connect_amqp
from support.store.server import StoreServer

HOSTS, ROUNDS, BODY = 20, 40, bytes(200)
CASES = {"one at a time": (1, 1, 400), "1,000 at a time": (1, 1000, 30), "1,000 over 200 queues": (200, 1000, 5)}
"""Queues, messages per batch, and batches per round."""


class UnaccountedStore(StoreServer):
    def factory(self):
        return partial(without_accounting, super().factory())


def without_accounting(factory):
    DiskShares.check = lambda self: None
    MemoryMonitor.changed = lambda self, queue: self._changed.setdefault(queue)
    return factory()


def cpu_seconds(server):
    """Read the scheduler's statistics, because clock ticks are too coarse for a round."""
    return sum(int(each.read_text().split()[0]) for each in Path(f"/proc/{server.pid}/task").glob("*/schedstat")) / 1e9


def publish_frames(queue):
    header = frame.Header(1, len(BODY), BasicProperties(delivery_mode=2))
    parts = frame.Method(1, Basic.Publish(routing_key=queue)), header, frame.Body(1, BODY)
    return b"".join(each.marshal() for each in parts)


async def one_round(server, queues, batch, batches):
    """Return the Store's CPU microseconds per message."""
    data = b"".join(publish_frames(f"q{number % queues}") for number in range(batch))
    async with connect_amqp(server.amqp_port, host="team-0") as client:
        for number in range(queues):
            await client.call(Queue.Declare(queue=f"q{number}", durable=True))
        before = cpu_seconds(server)
        for sent in range(batch, batch * batches + 1, batch):
            client.writer.write(data)
            while (await client.read()).delivery_tag < sent:
                pass
        used = cpu_seconds(server) - before
        await client.call(Queue.Purge(queue="q0"))
    return used / (batch * batches) * 1e6


async def start(stack, kind):
    hosts = [{"name": f"team-{number}", "limits": {"maxStoredBytes": "1GiB"}} for number in range(HOSTS)]
    server = kind(Path(stack.enter_context(tempfile.TemporaryDirectory())), virtualHosts=hosts)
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
        servers = [await start(stack, kind) for kind in (UnaccountedStore, StoreServer)]
        for name, case in CASES.items():
            costs = {server: [] for server in servers}
            for number in range(ROUNDS):
                for server in reversed(servers) if number % 2 else servers:
                    costs[server].append(await one_round(server, *case))
            without, counted = costs.values()
            low, middle, high = quantiles([new / old - 1 for old, new in zip(without, counted, strict=True)])
            added = f"{middle:+.1%} (quartiles {low:+.1%} and {high:+.1%})"
            print(f"{name}: {median(without):.1f} µs without, {median(counted):.1f} µs with accounting; {added}")


if __name__ == "__main__":
    asyncio.run(main())
