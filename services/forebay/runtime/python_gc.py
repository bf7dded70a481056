"""Tunes Python's cyclic garbage collector for start-up, exit, bulk work and long runs."""

import atexit
import gc
import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager

COLLECT_AFTER = 50_000
"""Threshold of Python's garbage collector: the net number of new objects that triggers a collection.

It is set high, so that handling one batch of records does not trigger a collection. That is safe because Forebay
creates few reference cycles.
"""
COLLECT_SECONDS = 30.0
MAX_COLLECTED_BLOCKS = 1_000_000
"""Maximum number of allocated memory blocks at which the periodic garbage collection still runs.

In a larger process, a full collection would pause the service long enough for clients to notice.
"""


def tune_garbage_collector() -> None:
    """Make a command start and exit faster, by running the garbage collector less often.

    Collections during start-up and exit would only scan imported modules, which are never freed.
    """
    gc.set_threshold(COLLECT_AFTER)
    atexit.register(gc.freeze)


@contextmanager
def freeze_after_startup() -> Iterator[None]:
    """A context manager for a service's start-up that exempts all earlier objects from garbage collection.

    Those objects are mainly imported modules, which are never freed. Objects that the `with` block creates stay
    collectable, because a queue that is loaded at start-up must be freed if it is deleted later. After the block, a
    full collection runs, and the collector's threshold is set to `COLLECT_AFTER`.
    """
    gc.freeze()
    yield
    gc.collect()
    gc.set_threshold(COLLECT_AFTER)


async def collect_regularly(sleep: Callable[[float], Awaitable[None]]) -> None:
    """Run a full garbage collection at regular intervals, to free the reference cycles of closed connections.

    With only the `COLLECT_AFTER` threshold, cycles of long-lived objects would pile up for hours. Some cycles cannot be
    avoided: grpcio leaves one behind for each call. The collection is skipped while the collector is disabled, or while
    the process has more than `MAX_COLLECTED_BLOCKS` memory blocks.
    """
    while True:
        await sleep(COLLECT_SECONDS)
        if gc.isenabled() and sys.getallocatedblocks() <= MAX_COLLECTED_BLOCKS:
            gc.collect()


@contextmanager
def collection_paused() -> Iterator[None]:
    """Disable Python's cyclic garbage collector for the duration of a `with` block.

    Use it while creating millions of objects without reference cycles, which the collector would scan repeatedly for no
    gain.
    """
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if enabled:
            gc.enable()
