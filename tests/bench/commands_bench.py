"""CPU time of commands and of the console with large inputs, each against a control in the same run.

    replay    `store replay` returns dead letters with a routing key each, against letters with one key. The Store's CPU
              time counts too.
    table     `store browse` prints a table to a terminal, against the same rows as JSON.
    console   `forebay up` with many queues is idle for 100 seconds, from 15 seconds after one page view, against as
              long before the view. It is measured once.

With `--check`, the exit status is 1 if a ratio is above 2.
"""

import argparse
import asyncio
import json
import os
import pty
import re
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench.cli_bench import children_cpu
from bench.common import cpu_seconds, in_turns, scratch_directory
from forebay.client import Store, make_message
from forebay.console.audience import PRESENCE_SECONDS, UNWATCHED_ITEMS_PER_SECOND
from support.common.console import console_session
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port

LETTERS = 3000
TABLE_ROWS = 8000
QUEUES = 5000
TARGET = 2.0
"""Maximum ratio of a row's cost to that of its control."""


class Broker(NamedTuple):
    """A running `forebay up` with one Store."""

    pid: int
    address: str
    console_url: str
    store: Store


def resource(kind: str, name: str, **spec: object) -> dict:
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


@asynccontextmanager
async def run_broker(directory: Path, queues: int = 0) -> AsyncIterator[Broker]:
    port, log = free_port(), directory / "log"
    manifests = [resource("Store", "main", listeners={"grpc": {"port": port}, "health": {"port": free_port()}})]
    manifests += [resource("StoreQueue", f"q{number}", storeRef={"name": "main"}) for number in range(queues)]
    (directory / "all.yaml").write_text("\n---\n".join(map(json.dumps, manifests)))
    words = ["up", "-f", "all.yaml", "--console", f"127.0.0.1:{free_port()}"]
    with log.open("w") as file:
        up = await asyncio.create_subprocess_exec(
            sys.executable, FOREBAY, *words, cwd=directory, stdout=file, stderr=file
        )
    try:
        url = await eventually(lambda: re.search(r"http://\S+token=[\w-]+", log.read_text()))
        await eventually(lambda: '"event": "ready"' in log.read_text())
        async with Store.connect(f"127.0.0.1:{port}") as store:
            yield Broker(up.pid, f"127.0.0.1:{port}", url[0], store)
    finally:
        up.terminate()
        await up.wait()


def command_milliseconds(*words: str) -> float:
    """Run a command in a terminal, and return its CPU time."""
    reader, terminal = pty.openpty()
    before = children_cpu()
    environment = os.environ | {"COLUMNS": "160", "TERM": "xterm"}
    with subprocess.Popen([sys.executable, FOREBAY, *words], stdout=terminal, env=environment) as command:
        os.close(terminal)
        with suppress(OSError):  # The end of a terminal's output is an error.
            while os.read(reader, 1 << 16):
                pass
    os.close(reader)
    assert command.returncode == 0, words
    return 1000 * (children_cpu() - before)


async def replay(directory: Path, rounds: int) -> tuple[float, float]:
    """Replay dead letters with a routing key each, and with one key. The Store's CPU time counts too."""

    async def measure(keys: list[str]) -> float:
        await store.publish_many(make_message(key, bytes(100), exchange="shop") for key in keys)
        async with store.consume("orders") as consumer:
            deliveries = aiter(consumer)
            for _ in keys:
                (await anext(deliveries)).reject()
            await consumer.flush()
        before = cpu_seconds(broker.pid)
        spent = await asyncio.to_thread(command_milliseconds, "store", "replay", "dead", "--address", broker.address)
        spent += 1000 * (cpu_seconds(broker.pid) - before)
        assert await store.purge("orders") == len(keys)
        return spent

    async with run_broker(directory) as broker:
        store = broker.store
        await store.declare_exchange("shop", "topic")
        await store.declare_queue("dead")
        await store.declare_queue(
            "orders", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
        )
        await store.bind("shop", "orders", "orders.#")
        keys = {"distinct": [f"orders.{number}" for number in range(LETTERS)], "one": ["orders.new"] * LETTERS}
        medians = await in_turns({name: partial(measure, each) for name, each in keys.items()}, rounds)
    return medians["distinct"], medians["one"]


async def table(directory: Path, rounds: int) -> tuple[float, float]:
    """Browse a queue as a table, and as JSON."""
    async with run_broker(directory, queues=1) as broker:
        await broker.store.publish_many(make_message("q0", b"order %d " % n * 8) for n in range(TABLE_ROWS))
        words = "store", "browse", "q0", "--limit", str(TABLE_ROWS), "--address", broker.address, "-o"
        sides = {name: partial(asyncio.to_thread, command_milliseconds, *words, name) for name in ("table", "json")}
        medians = await in_turns(sides, rounds)
    return medians["table"], medians["json"]


async def console(directory: Path, _rounds: int) -> tuple[float, float]:
    """Leave a Store idle for two of the console's slow polls after one page view, and for as long before it."""

    async def idle_milliseconds() -> float:
        await asyncio.sleep(PRESENCE_SECONDS + 5)
        before = cpu_seconds(broker.pid)
        await asyncio.sleep(2 * QUEUES / UNWATCHED_ITEMS_PER_SECOND)
        return 1000 * (cpu_seconds(broker.pid) - before)

    async with run_broker(directory, QUEUES) as broker:
        unviewed = await idle_milliseconds()
        async with console_session(broker.console_url) as client:
            await client.sees("/r/StoreQueue", "q0")
        return await idle_milliseconds(), unviewed


ROWS = {"replay": replay, "table": table, "console": console}


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--check", action="store_true", help=f"fail if a ratio is above {TARGET:g}")
    options = parser.parse_args()
    missed = []
    for row in options.rows:
        with scratch_directory() as directory:
            spent, control = await ROWS[row](directory, options.rounds)
        print(f"commands-{row} cpu_ms={spent:.0f} control={control:.0f} ratio={spent / control:.2f}", flush=True)
        if spent > TARGET * control:
            missed.append(row)
    if options.check and missed:
        sys.exit(f"missed the target: {', '.join(missed)}")


if __name__ == "__main__":
    asyncio.run(main())
