"""Tunes Python's cyclic garbage collector for start-up, exit, bulk work and long runs."""

import atexit
import gc
import sys
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager

COLLECT_AFTER = 50_000
"""Net allocations between collections. Forebay creates few cycles, and a batch of records should not trigger one."""
COLLECT_SECONDS = 30.0
MAX_COLLECTED_BLOCKS = 1_000_000
"""A process with more allocated blocks gets no regular collection, because clients would notice the pause."""


def tune_garbage_collector() -> None:
    """Shorten a command's start and exit, during which collections would scan modules that are never freed."""
    gc.set_threshold(COLLECT_AFTER)
    atexit.register(gc.freeze)


@contextmanager
def freeze_after_startup() -> Iterator[None]:
    """Exclude the imported modules from later collections, and collect the garbage of the block.

    What the block creates is not excluded: a recovered queue must be freed when it is deleted.
    """
    gc.freeze()
    yield
    gc.collect()
    gc.set_threshold(COLLECT_AFTER)


async def collect_regularly(sleep: Callable[[float], Awaitable[None]]) -> None:
    """Free the cycles that closed connections leave. With `COLLECT_AFTER` alone, older ones would gather for hours.

    Not all of them can be avoided: grpcio leaves one for each call.
    """
    while True:
        await sleep(COLLECT_SECONDS)
        if gc.isenabled() and sys.getallocatedblocks() <= MAX_COLLECTED_BLOCKS:
            gc.collect()


@contextmanager
def collection_paused() -> Iterator[None]:
    """Disable the cyclic garbage collector, which would repeatedly scan millions of acyclic records."""
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if enabled:
            gc.enable()
