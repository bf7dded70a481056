"""CPU microseconds per message for deleting, replaying and consuming a backlog. Lower is better.

    cd tests && ../.venv/bin/python -m bench.backlog_work_bench [--messages N] [--rounds N] [--rows NAME...]

The figures are those of the Store and its client together. `delete` and `replay` select all messages by a header, and
`delete-scattered` every second one. These rows are compared with the last release. The `busy` rows run beside a
spinning process for each core, and are compared with the same work without them.
"""

import argparse
import asyncio
import os
import sys
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from pathlib import Path
from unittest.mock import patch

from bench.common import cpu_seconds, in_turns, ratio_line, scratch_directory
from bench.programs import program
from compat.released_code import extract
from forebay.client import make_message
from support.common.environment import CHECKOUT
from support.common.releases import LAST_RELEASE
from support.store.server import StoreServer, run_store

ROWS = "delete", "delete-scattered", "replay", "busy-command", "busy-asyncio", "busy-blocking"
CODE = CHECKOUT / "services"


@asynccontextmanager
async def spinning(processes: int):
    async with AsyncExitStack() as stack:
        for _ in range(processes):
            spinner = await asyncio.create_subprocess_exec(sys.executable, "-c", "while True: pass")
            stack.push_async_callback(spinner.wait)
            stack.callback(spinner.kill)
        yield


async def measure(row: str, server: StoreServer, code: Path, messages: int, spinners: int = 0) -> float:
    async with server.client() as store:
        for queue in server.queues:
            await store.purge(queue)
        kinds = "old", "new" if row == "delete-scattered" else "old"
        batch = [make_message("jobs", bytes(200), headers={"kind": kind}, exchange="") for kind in kinds] * 500
        for _ in range(messages // 1000):
            await store.publish_batch(batch)
    with patch.dict(os.environ, PYTHONPATH=str(code)):
        async with program("bench.backlog_work", row.removeprefix("busy-"), server.address, messages) as client:
            await client.read_report()
            async with spinning(spinners):
                before = cpu_seconds(server.pid)
                client.resume()
                used = (await client.read_report())["cpu"], cpu_seconds(server.pid) - before
    print(f"  client and Store: {[round(each * 1e6 / messages) for each in used]}")
    return sum(used) * 1e6 / messages


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=ROWS)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--messages", type=int, default=20_000, help="a multiple of 1,000")
    options = parser.parse_args()
    async with AsyncExitStack() as stack:
        directory = stack.enter_context(scratch_directory())

        async def start(code: Path) -> StoreServer:
            with patch.dict(os.environ, PYTHONPATH=str(code)):
                return await stack.enter_async_context(run_store({"jobs": {}, "returned": {}}, directory, command=True))

        os.environ["PYTHONDONTWRITEBYTECODE"] = ""
        released = extract(LAST_RELEASE, directory, "services") / "services"
        server, released_server = await start(CODE), await start(released)
        for row in options.rows:
            ours = partial(measure, row, server, CODE, options.messages)
            if row.startswith("busy-"):
                sides = {"ours": partial(ours, os.process_cpu_count()), "rival": ours}
            else:
                sides = {"ours": ours, "rival": partial(measure, row, released_server, released, options.messages)}
            medians = await in_turns(sides, options.rounds)
            print(ratio_line(row, medians["ours"], medians["rival"]), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
