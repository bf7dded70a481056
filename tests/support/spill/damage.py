"""Ways in which a running Redis loses data without a change of its run id."""

from collections.abc import Awaitable, Callable

from support.peers.valkey import Valkey


async def on_keys(valkey: Valkey, pattern: str, command: str, *arguments: object) -> None:
    """Run a command on each matching key; there must be one."""
    keys = await valkey.command("KEYS", pattern)
    assert keys, pattern
    for key in keys:
        await valkey.command(command, key, *arguments)


async def snapshot(valkey: Valkey) -> Callable[[], Awaitable[object]]:
    """Copy all keys to another database. Returns a function that swaps the copy in atomically."""
    copy = "for _, key in ipairs(redis.call('KEYS', '*')) do redis.call('COPY', key, key, 'DB', 1) end"
    await valkey.command("EVAL", copy, 0)
    return lambda: valkey.command("SWAPDB", 0, 1)
