"""Compare `forebay migrate rabbitmq` with RabbitMQ's own shovel, each moving a backlog of RabbitMQ 4.2 to a Store.

    cd tests && ../.venv/bin/python -m bench.migrate_bench [--messages N] [--size BYTES] [--rounds N] [--rows NAME...]

`tests/bench/install.sh store` installs RabbitMQ. The shovel has its default prefetch, and acknowledges on confirm. A
rate is messages per second from the start of the command or the shovel until the Store has them all. The target is half
the shovel's rate, and a peak memory that does not grow with --messages.
"""

import argparse
import asyncio
import os
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import pika

from bench.common import in_turns, ratio_line, scratch_directory
from bench.store_brokers import run_amqp_store
from support.common.processes import Running
from support.peers.managed_rabbitmq import PASSWORD, ManagedRabbitMq, run_managed_rabbitmq
from support.store.server import StoreServer

QUEUE = "backlog"
ROWS = ("classic", "quorum")
COMMIT_MESSAGES = 5000
STALL_SECONDS = 120


def fill(rabbit: ManagedRabbitMq, kind: str, count: int, size: int) -> None:
    """Replace the queue with one of persistent messages, each with its own ID and header."""
    with pika.BlockingConnection(pika.URLParameters(rabbit.amqp_url("/"))) as connection:
        channel = connection.channel()
        channel.queue_delete(QUEUE)
        channel.queue_declare(QUEUE, durable=True, arguments={"x-queue-type": kind})
        channel.tx_select()
        for number in range(count):
            properties = pika.BasicProperties(delivery_mode=2, message_id=str(number), headers={"order": number})
            channel.basic_publish("", QUEUE, os.urandom(size), properties)
            if number % COMMIT_MESSAGES == 0:
                channel.tx_commit()
        channel.tx_commit()
        while channel.queue_declare(QUEUE, passive=True).method.message_count < count:
            connection.sleep(0.1)


async def arrival_rate(store: StoreServer, count: int, start: Callable[[], object], watch: Callable[[], None]) -> float:
    async with store.client() as client:
        await client.declare_queue(QUEUE)
        await asyncio.to_thread(os.sync)
        began = progressed = time.monotonic()
        start()
        stored = 0
        while stored < count:
            await asyncio.sleep(0.1)
            watch()
            if stored < (stored := (await client.queue(QUEUE)).status.ready):
                progressed = time.monotonic()
            assert time.monotonic() - progressed < STALL_SECONDS, f"stalled at {stored} messages"
        return count / (time.monotonic() - began)


async def shovel(rabbit: ManagedRabbitMq, directory: Path, prepare: Callable[[], None], count: int) -> float:
    prepare()
    async with run_amqp_store(directory) as store:
        value = {"src-uri": "amqp://", "src-queue": QUEUE, "dest-uri": store.amqp_url, "dest-queue": QUEUE}
        path = "parameters", "shovel", "/", "move"
        rate = await arrival_rate(store, count, partial(rabbit.call, "PUT", *path, value=value), lambda: None)
        rabbit.call("DELETE", *path)
        return rate


async def migrate(
    rabbit: ManagedRabbitMq, directory: Path, prepare: Callable[[], None], count: int, peaks: list[float]
) -> float:
    def start() -> None:
        command = [Path(sys.executable).with_name("forebay"), "migrate", "rabbitmq", rabbit.url, "--move"]
        command += ["--address", store.address, "--duplicates", directory / "duplicates"]
        processes.append(Running(command, directory / "migrate.log", {"RABBITMQ_PASSWORD": PASSWORD}))

    def watch() -> None:
        with suppress(FileNotFoundError):
            lines = Path(f"/proc/{processes[0].process.pid}/status").read_text().splitlines()
            peaks.extend(int(line.split()[1]) / 1024 for line in lines if line.startswith("VmHWM"))

    processes: list[Running] = []
    prepare()
    async with run_amqp_store(directory) as store:
        rate = await arrival_rate(store, count, start, watch)
        assert await asyncio.to_thread(processes[0].wait, STALL_SECONDS) == 0, processes[0].tail()
        return rate


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--messages", type=int, default=1_000_000)
    parser.add_argument("--size", type=int, default=200, help="bytes of each body")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=ROWS[:1], help="types of RabbitMQ's queue")
    options = parser.parse_args()
    count = options.messages
    with scratch_directory() as directory, run_managed_rabbitmq(directory, plugins=["rabbitmq_shovel"]) as rabbit:
        for kind in options.rows:
            prepare = partial(fill, rabbit, kind, count, options.size)
            peaks: list[float] = []
            contenders = {
                "migrate": partial(migrate, rabbit, directory, prepare, count, peaks),
                "shovel": partial(shovel, rabbit, directory, prepare, count),
            }
            rates = await in_turns(contenders, options.rounds)
            print(f"{ratio_line(f'migrate-{kind}', rates['migrate'], rates['shovel'])} peak={max(peaks):.0f}MiB")


if __name__ == "__main__":
    asyncio.run(main())
