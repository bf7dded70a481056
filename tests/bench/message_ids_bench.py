"""The Store's CPU time per message with a deduplication window, and without one.

    cd tests && ../.venv/bin/python -m bench.message_ids_bench [--rounds N] [--rows ROW ...]

Messages of 100 bytes with unique IDs are published and consumed. The time includes forgetting the IDs: when their
window ends or, in the row `grpc-full`, because they have filled their memory.
"""

import argparse
import asyncio
from collections import Counter
from functools import partial
from uuid import uuid4

import pika

from bench.common import scratch_directory
from bench.policies_bench import cpu_seconds
from forebay.client import make_message
from support.store.server import StoreServer

BODY = bytes(100)
TARGET = 1.5
SHORT_WINDOW, EXPIRY_SECONDS = "500ms", 1.6
FILLING_MESSAGES = 100_000


async def grpc(server: StoreServer, queue: str, count: int, *, lone: bool = False) -> None:
    messages = [make_message(queue, BODY, message_id=str(uuid4())) for _ in range(count)]

    async def publish() -> None:
        async with store.publisher() as publisher:
            for message in messages if lone else ():
                await publisher.publish(message)
            await publisher.send(() if lone else messages)

    async with server.client() as store, store.consume(queue, prefetch=1000) as consumer, asyncio.TaskGroup() as tasks:
        tasks.create_task(publish())
        while count:
            for delivery in await consumer.read():
                delivery.ack()
                count -= 1


async def amqp(server: StoreServer, queue: str, count: int) -> None:
    def publish_and_consume() -> None:
        with pika.BlockingConnection(pika.URLParameters(server.amqp_url)) as connection:
            channel = connection.channel()
            for _ in range(count):
                channel.basic_publish("", queue, BODY, pika.BasicProperties(delivery_mode=2, message_id=str(uuid4())))
            channel.basic_qos(prefetch_count=1000)
            for method, _, _ in channel.consume(queue):
                if method.delivery_tag % 100 == 0:
                    channel.basic_ack(method.delivery_tag, multiple=True)
                if method.delivery_tag == count:
                    return

    await asyncio.to_thread(publish_and_consume)


ROWS = {
    "grpc": (grpc, 30_000),
    "grpc-lone": (partial(grpc, lone=True), 300),
    "amqp": (amqp, 4000),
    "grpc-full": (grpc, 60_000),
}
"""The client, and the messages of a round."""


async def measure(server: StoreServer, row: str, rounds: int) -> None:
    client, count = ROWS[row]
    queues = ["plain", "long" if row == "grpc-full" else "short"]
    async with server.client() as store:
        while "long" in queues and not (await store.queue("long")).status.deduplication_problem:
            await grpc(server, "long", FILLING_MESSAGES)
    seconds = Counter[str]()
    for number in range(rounds):
        for queue in queues[:: -1 if number % 2 else 1]:
            before = cpu_seconds(server)
            await client(server, queue, count)
            await asyncio.sleep(EXPIRY_SECONDS if "short" in queues else 0)
            seconds[queue] += cpu_seconds(server) - before
    without, with_window = (seconds[queue] / rounds / count * 1e6 for queue in queues)
    ratio = with_window / without
    verdict = "met" if ratio <= TARGET else "MISSED"
    print(f"message-ids-{row} without={without:.1f}us with={with_window:.1f}us ratio={ratio:.2f} {verdict}", flush=True)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    options = parser.parse_args()
    with scratch_directory() as directory:
        server = StoreServer(directory, command=True)
        server.enable_amqp()
        server.queue("plain")
        server.queue("short", deduplicationWindow=SHORT_WINDOW)
        server.queue("long", deduplicationWindow="1h")
        try:
            await server.start()
            await grpc(server, "plain", 10_000)  # The first messages load code and allocate buffers.
            for row in options.rows:
                await measure(server, row, options.rounds)
        finally:
            await server.kill()


if __name__ == "__main__":
    asyncio.run(main())
