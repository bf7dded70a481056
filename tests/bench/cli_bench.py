"""CPU time of a command, from start to exit, against the last release.

The results are in milliseconds, so a ratio below 1 is better. Both versions use the same interpreter and libraries,
have their byte code cached, and call the same services.
"""

import argparse
import asyncio
import os
import resource
import subprocess
import sys
from functools import partial
from pathlib import Path

from bench.common import in_turns, ratio_line, scratch_directory
from compat.released_code import extract
from support.common.client_commands import COMMANDS, client_commands
from support.common.environment import CHECKOUT, FOREBAY
from support.common.releases import LAST_RELEASE

VALIDATE = {"validate": ["validate", "-f", str(CHECKOUT / "examples/store")]}
ROWS = [*COMMANDS, *VALIDATE]


def children_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


async def cpu_milliseconds(sources: Path, arguments: list[str]) -> float:
    environment = os.environ | {"PYTHONPATH": str(sources), "PYTHONDONTWRITEBYTECODE": ""}
    before = children_cpu()
    command = [sys.executable, FOREBAY, *arguments]
    await asyncio.to_thread(subprocess.run, command, env=environment, stdout=subprocess.DEVNULL, check=True)
    return 1000 * (children_cpu() - before)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=ROWS)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with scratch_directory() as directory:
        sources = {"ours": CHECKOUT / "services", "rival": extract(LAST_RELEASE, directory, "services") / "services"}
        async with client_commands(directory) as commands:
            for row in options.rows:
                arguments = (commands | VALIDATE)[row]
                sides = {side: partial(cpu_milliseconds, path, arguments) for side, path in sources.items()}
                for run in sides.values():
                    await run()  # writes the byte code
                medians = await in_turns(sides, options.rounds)
                print(ratio_line(f"cli-{row}", medians["ours"], medians["rival"]), flush=True)


if __name__ == "__main__":
    asyncio.run(main())
