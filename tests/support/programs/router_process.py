"""A router that tests can kill: `router_process.py PORT [--spill URL] [ROUTER DOMAIN PEER...]`.

It prints a line when it is ready. With a Spill, it has small buffers and a long heartbeat interval.
"""

import asyncio
import os
import sys
from argparse import ArgumentParser
from contextlib import asynccontextmanager
from dataclasses import replace

os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from forebay.common.backoff import BackoffSettings
from forebay.router.links.settings import LinksSettings
from forebay.router.settings import OutputQueueLimits, RouterSettings
from forebay.runtime import configure_logs
from forebay.spill import Spill, SpillSettings
from support.common.environment import TESTS
from support.router.routers import Router

GRACE_SECONDS = 2.0
"""Seconds for which messages wait for threads that may be about to attach."""
SMALL = OutputQueueLimits(high=100_000, low=50_000, limit=200_000, response=50_000)


class RouterProcess:
    """A router process that can be killed and restarted."""

    def __init__(self, port: int, *arguments: str):
        self.address = f"127.0.0.1:{port}"
        self._arguments = [str(port), *arguments]
        self._process: asyncio.subprocess.Process

    async def start(self) -> None:
        self._process = await asyncio.create_subprocess_exec(
            sys.executable,
            *("-m", __name__, *self._arguments),
            cwd=TESTS,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.DEVNULL,
        )
        assert self._process.stdout
        assert await self._process.stdout.readline() == b"ready\n"

    async def kill(self) -> None:
        if self._process.returncode is None:
            self._process.kill()
        await self._process.communicate()


@asynccontextmanager
async def router_process(port: int, *arguments: str):
    router = RouterProcess(port, *arguments)
    await router.start()
    try:
        yield router
    finally:
        await router.kill()


async def main() -> None:
    parser = ArgumentParser()
    parser.add_argument("port", type=int)
    parser.add_argument("--spill", default="")
    parser.add_argument("name", nargs="?", default="router-0")
    parser.add_argument("domain", nargs="?", default="local")
    parser.add_argument("peers", nargs="*")
    options = parser.parse_args()
    configure_logs()
    links = LinksSettings(peers=options.peers, backoff=BackoffSettings(0.05, 0.3))
    settings = RouterSettings(router=options.name, domain=options.domain, grace=GRACE_SECONDS)
    if options.spill:
        settings = replace(settings, grace=60.0, heartbeat=60.0, output_queues=SMALL)
    router = Router(settings, links, options.port)
    await router.start()
    if options.spill:
        router.node.spill(Spill(SpillSettings(url=options.spill, holder="ab"), "router", "uid"), options.name)
    sys.stdout.write("ready\n")
    sys.stdout.flush()
    await asyncio.Event().wait()


if __name__ == "__main__":
    uvloop.run(main())
