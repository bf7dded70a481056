"""The CPU time that the comparison of replicas takes on a primary and on a mirror.

    cd tests && ../.venv/bin/python -m bench.comparison_bench [--queues N] [--seconds N]

Two idle Stores with two mirrors and the same backlog run side by side, and only one of them compares.
"""

import argparse
import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import psutil

from forebay.client import make_message
from forebay.runtime import configure_logs
from support.store.pods import StorePods

MESSAGES = 20
"""In each queue, from a named publisher."""
SETTLING_SECONDS = 45
"""Time for the trim that follows the publishes."""
NEVER = 1e6


@asynccontextmanager
async def filled_store(queues: int, comparison_seconds: float | None) -> AsyncIterator[StorePods]:
    with TemporaryDirectory() as directory:
        pods = StorePods(Path(directory), benchmark=True)
        pods.comparison_seconds = comparison_seconds
        for number in range(queues):
            pods.queue(f"queue-{number}", bindings=["all"])
        try:
            await pods.start()
            await pods.wait_in_sync(within=600)
            async with pods.primary.client() as client, client.publisher("bench") as publisher:
                for _ in range(MESSAGES):
                    await publisher.publish(make_message("all", bytes(100)))
            yield pods
        finally:
            await pods.close()


def cpu_seconds(pods: StorePods) -> list[float]:
    return [sum(psutil.Process(pod.pid).cpu_times()[:2]) for pod in (pods.primary, pods.mirrors()[0])]


async def core_shares(pods: StorePods, seconds: float) -> list[float]:
    before = cpu_seconds(pods)
    await asyncio.sleep(seconds)
    return [(end - start) / seconds for start, end in zip(before, cpu_seconds(pods), strict=True)]


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--queues", type=int, default=1000)
    parser.add_argument("--seconds", type=float, default=120)
    options = parser.parse_args()
    configure_logs("error")
    async with filled_store(options.queues, None) as comparing, filled_store(options.queues, NEVER) as other:
        await asyncio.sleep(SETTLING_SECONDS)
        shares = await asyncio.gather(*(core_shares(pods, options.seconds) for pods in (comparing, other)))
        async with comparing.primary.client() as client:
            assert len((await client.status()).comparisons) == len(comparing.mirrors())
    for role, total, idle in zip(("primary", "mirror"), *shares, strict=True):
        print(f"{role}: {total - idle:.2%} of a core ({total:.2%} with comparisons, {idle:.2%} without)")


if __name__ == "__main__":
    asyncio.run(main())
