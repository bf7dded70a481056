"""Lets an asyncio task wait for a node's progress, such as an acknowledgement, without polling."""

import asyncio
from collections.abc import Callable

from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters


async def until_clear(find_obstacle: Callable[[], Obstacle | None], interruption: Waiters) -> None:
    """Wait until `find_obstacle` returns None, which means that nothing blocks the caller any more.

    Otherwise it returns an `Obstacle`, which says what to wait for. `find_obstacle` is called again after that has
    happened, or after the callbacks in `interruption` are woken.
    """
    while obstacle := find_obstacle():
        woken = asyncio.Event()
        obstacle.waiters.add(woken.set, obstacle.position)
        interruption.add(woken.set)
        try:
            await woken.wait()
        finally:
            obstacle.waiters.discard(woken.set)
            interruption.discard(woken.set)
