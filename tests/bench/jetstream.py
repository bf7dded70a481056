"""NATS JetStream with a sync before every publish acknowledgement, and its load generator in ./jetstreamload."""

import json
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from bench.common import scratch_directory
from bench.loads import ACK_EVERY, PREFETCH, Load, Sample
from support.common.environment import CACHE
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Running
from support.peers.process import run

SERVER = Path(sys.executable).with_name("nats-server")
GENERATOR = CACHE / "jetstreamload"


def lacking() -> str:
    """Return why the load generator cannot be run, or an empty string."""
    return "" if GENERATOR.exists() else "needs the load generator for JetStream: tests/bench/install.sh store"


@asynccontextmanager
async def run_jetstream(parent: Path) -> AsyncIterator[str]:
    """Run an empty server with its data below `parent`, and yield its address."""
    address = f"127.0.0.1:{free_port()}"
    with scratch_directory(parent) as directory:
        config = directory / "nats.conf"
        jetstream = {"store_dir": str(directory), "sync_interval": "always"}
        config.write_text(json.dumps({"listen": address, "jetstream": jetstream}))
        server = Running([SERVER, "--config", config], directory / "log")
        try:
            await eventually(lambda: "Server is ready" in server.tail() or not server.running)
            assert server.running, server.tail()
            yield address
        finally:
            server.kill()


async def run_load(address: str, load: Load, *, publishers: int = 1, work_queue: bool = False) -> list[Sample]:
    """Publish to and consume from one stream for `load.seconds`, and return the consumer's samples."""
    assert load == Load(size=load.size, window=load.window, seconds=load.seconds), f"not supported: {load}"
    options = {"size": load.size, "window": load.window, "seconds": load.seconds}
    options |= {"server": address, "prefetch": PREFETCH, "ack-every": ACK_EVERY}
    options |= {"publishers": publishers, "work-queue": work_queue}
    output = await run(GENERATOR, *(f"-{name}={value}" for name, value in options.items()), timeout=load.seconds + 60)
    return [Sample(**json.loads(line), p99=0) for line in output.splitlines()]
