"""Waiting for the progress of a node, without timers."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable

    from forebay.protocols.conduit.conduits.waiters import Obstacle, Waiters


async def until_clear(find_obstacle: Callable[[], Obstacle | None], interruption: Waiters) -> None:
    """Wait until `find_obstacle` returns None. It is asked again when its obstacle or `interruption` wakes the task."""
    while obstacle := find_obstacle():
        woken = asyncio.Event()
        obstacle.waiters.add(woken.set, obstacle.position)
        interruption.add(woken.set)
        try:
            await woken.wait()
        finally:
            obstacle.waiters.discard(woken.set)
            interruption.discard(woken.set)
