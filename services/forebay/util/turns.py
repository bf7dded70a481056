"""Long loops that let other tasks run."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from typing import TypeVar

T = TypeVar("T")
ITEMS_PER_TURN = 100


async def in_turns(items: Iterable[T]) -> AsyncIterator[T]:
    """Yield the present items of a collection, and pass through the event loop after every hundred."""
    for number, item in enumerate(list(items), 1):
        yield item
        if not number % ITEMS_PER_TURN:
            await asyncio.sleep(0)
