"""Iterates over large collections without blocking the event loop."""

import asyncio
from collections.abc import AsyncIterator, Iterable

ITEMS_PER_TURN = 100


async def in_turns[T](items: Iterable[T]) -> AsyncIterator[T]:
    """Iterate over a copy of `items`, and let other asyncio tasks run after every hundred elements."""
    for number, item in enumerate(list(items), 1):
        yield item
        if not number % ITEMS_PER_TURN:
            await asyncio.sleep(0)
