"""Deletion of all Redis data of a service that no longer exists."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress

from forebay.spill.client import Spill
from forebay.spill.errors import LeaseLostError, SpillError, SpillHeldError, SpillUnavailableError
from forebay.spill.spool.metadata import Depth
from forebay.spill.spool.spool import Spool


async def purge(spill: Spill, wait: float) -> AsyncIterator[Depth]:
    """Delete all Redis backlogs of a service, and yield the entry count and size of each deleted backlog.

    The exclusive leases on all backlogs are acquired before anything is deleted, so a service that is still running
    loses nothing. If the purge is interrupted, it can be run again.

    Raises `SpillHeldError` if another process still holds a lease after `wait` seconds, and otherwise
    `SpillUnavailableError` or `SpillCheckError`.
    """
    spools = [spill.spool(owner) for owner in await spill.owners()]
    try:
        await _acquire_all(spools, wait)
        for spool in spools:
            state = spool.state
            await spool.purge()
            yield state.total
    except LeaseLostError as error:
        raise SpillUnavailableError("a lease was lost, for example in a restart of Redis") from error
    await spill.leave()


async def _acquire_all(spools: list[Spool], wait: float) -> None:
    taken: list[Spool] = []
    try:
        async with asyncio.timeout(wait):
            for spool in spools:
                await spool.load()
                taken.append(spool)
    except TimeoutError:
        held = spools[len(taken)].owner
        await _release_all(taken)
        raise SpillHeldError(
            f"{held}: its lease is held after {wait:g} s, so the service is still running: stop it first"
        ) from None


async def _release_all(spools: list[Spool]) -> None:
    for spool in spools:
        # On failure the lease expires anyway.
        with suppress(SpillError):
            await spool.release()
