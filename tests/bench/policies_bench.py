"""The longest pause that a client sees while policies are added to a Store with many queues, changed and removed.

    cd tests && ../.venv/bin/python -m bench.policies_bench [--queues N] [--policies N] [--resources]

Each step changes the settings of every queue. A pause is one AMQP round trip, in elapsed time and in the Store's CPU
time, which a busy machine distorts less.
"""

import argparse
import asyncio
import threading
import time

import pika

from bench.common import cpu_seconds, scratch_directory
from forebay.api.model import MAX_LIST_LENGTH
from support.store.server import StoreServer

TARGET_MS = 250
STEPS = {"add": 1000, "change": 2000, "remove": None}
"""The length limit after each."""


def longest_pauses(server: StoreServer, started: threading.Event, done: threading.Event) -> tuple[float, float]:
    """Return the longest round trip in milliseconds: elapsed, and of the Store's CPU."""
    elapsed = cpu = 0.0
    with pika.BlockingConnection(pika.URLParameters(server.amqp_url)) as connection:
        channel = connection.channel()
        started.set()
        while not done.wait(0.002):
            began = time.perf_counter()
            used = cpu_seconds(server.pid)
            channel.exchange_declare("amq.topic", passive=True)
            elapsed = max(elapsed, time.perf_counter() - began)
            cpu = max(cpu, cpu_seconds(server.pid) - used)
    return elapsed * 1000, cpu * 1000


async def measure(server: StoreServer, step: str, policies: int) -> None:
    server.policies.clear()
    for number in range(policies if STEPS[step] else 0):
        server.policy(f"team{number}", f"^team{number}[.]", maxLength=STEPS[step], deadLetter={"exchange": "dead"})
    started = threading.Event()
    done = threading.Event()
    probe = asyncio.ensure_future(asyncio.to_thread(longest_pauses, server, started, done))
    await asyncio.to_thread(started.wait, 60)
    before = cpu_seconds(server.pid)
    try:
        await server.applied()
        await asyncio.sleep(1)  # for the work that the queues do afterwards
    finally:
        done.set()
    elapsed, cpu = await probe
    total = cpu_seconds(server.pid) - before
    verdict = "met" if cpu <= TARGET_MS else "MISSED"
    print(f"policies-{step} total_cpu={total:.1f}s pause={elapsed:.0f}ms pause_cpu={cpu:.0f}ms {verdict}", flush=True)
    async with server.client() as store:
        assert all(each.policy == (each.name.split(".")[0] if STEPS[step] else "") for each in await store.queues())


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--queues", type=int, default=10_000)
    parser.add_argument("--policies", type=int, default=100)
    parser.add_argument("--resources", action="store_true", help="use StoreQueues instead of declared queues")
    options = parser.parse_args()
    names = [f"team{number % options.policies}.q{number}" for number in range(options.queues)]
    with scratch_directory() as directory:
        server = StoreServer(directory, command=True)
        server.enable_amqp()
        if options.resources:
            for name in names:
                server.queue(name)
        else:
            for first in range(0, len(names), MAX_LIST_LENGTH):
                queues = [{"name": name} for name in names[first : first + MAX_LIST_LENGTH]]
                server.imports[f"queues-{first}"] = {"storeRef": {"name": "main"}, "queues": queues}
        try:
            await server.start(within=1200)
            await server.applied()
            print(f"  {len(names):,} queues were created in {cpu_seconds(server.pid):.0f} s of CPU time", flush=True)
            for step in STEPS:
                await measure(server, step, options.policies)
        finally:
            await server.kill()


if __name__ == "__main__":
    asyncio.run(main())
