"""Proves with INFO that a server has synced its append-only file, where WAITAOF can reply before that sync.

Before a server with `appendfsync everysec` sends any reply, it starts a sync in the background, provided that it has
unsynced writes, that no sync is running, and that the last one began at least a second ago. INFO shows whether a sync
is running.

Two events interrupt that. A rewrite starts a new file, and syncs the old one in a job that neither INFO nor WAITAOF
reports: https://github.com/redis/redis/pull/16366. The next sync of the new file follows that job in the same thread.
And with `no-appendfsync-on-rewrite yes`, nothing is synced while a child process runs.
"""

import asyncio
import time

from redis.exceptions import ResponseError

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.connection import Send
from forebay.spill.redis.replies import parse_info

SYNC_INTERVAL = 1.01
"""Seconds after which the server starts another sync, with a margin for the resolution of its clock."""
POLL_INTERVAL = 0.01
CHILD_POLL_INTERVAL = 0.1
CHILDREN = "rdb_bgsave_in_progress", "aof_rewrite_in_progress", "module_fork_in_progress"


async def count_interruptions(read: Send, *, skips_syncs: bool) -> str:
    """Return a counter that changes with each event that can interrupt a sync. Raises `SpillUnavailableError`.

    If the server `skips_syncs` while a child process runs, first wait until none does.
    """
    while True:
        info = await _info(read, "persistence", "stats")
        if not skips_syncs:
            return info.get("aof_rewrites", "")
        if all(info.get(child) != "1" for child in CHILDREN):
            return info.get("total_forks", "")
        await asyncio.sleep(CHILD_POLL_INTERVAL)


async def until_background_sync(read: Send, seconds: float) -> None:
    """Wait until the writes that the server has answered are on its disk. That takes at least a second.

    Raises `SpillUnavailableError`, also if the disk is still busy after `seconds`.
    """
    deadline = time.monotonic() + seconds

    async def until_no_sync_runs() -> None:
        while await _is_syncing(read):
            if time.monotonic() > deadline:
                raise SpillUnavailableError(f"Redis did not sync its append-only file within {seconds:g} s")
            await asyncio.sleep(POLL_INTERVAL)

    # A running sync keeps new writes in a buffer. After this step they are in the file, so any later sync covers them.
    await until_no_sync_runs()
    await asyncio.sleep(SYNC_INTERVAL)
    # Either such a sync has finished, or the server starts it before this reply.
    await until_no_sync_runs()
    await until_no_sync_runs()


async def _is_syncing(read: Send) -> bool:
    return (await _info(read, "persistence")).get("aof_pending_bio_fsync", "0") != "0"


async def _info(read: Send, *sections: str) -> dict[str, str]:
    (reply,) = await read([("INFO", *sections)])
    if isinstance(reply, ResponseError):
        raise SpillUnavailableError(f"cannot confirm that the entries are on disk: {reply}")
    info = parse_info(reply)
    if info.get("aof_enabled") == "0" or info.get("aof_last_write_status") == "err":
        raise SpillUnavailableError("cannot confirm that the entries are on disk: Redis writes no append-only file")
    return info
