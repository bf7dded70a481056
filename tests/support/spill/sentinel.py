"""A real Sentinel that never fails over."""

from contextlib import asynccontextmanager

from support.common.eventually import eventually
from support.peers.valkey import new_valkey


@asynccontextmanager
async def sentinel_of(port, *acl):
    """Yield the port of a Sentinel that never declares its master down, so it need not be able to reach it."""
    async with new_valkey("--sentinel") as sentinel:
        file = sentinel.directory / "sentinel.conf"
        file.write_text(f"sentinel monitor main 127.0.0.1 {port} 1\nsentinel down-after-milliseconds main 600000\n")
        sentinel.launch(file)
        await eventually(sentinel.answers)
        for rule in acl:
            await sentinel.command("ACL", "SETUSER", *rule.split())
        yield sentinel.port
