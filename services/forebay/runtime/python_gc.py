"""Tunes Python's cyclic garbage collector for start-up, exit and bulk work."""

import atexit
import gc
from collections.abc import Iterator
from contextlib import contextmanager

COLLECT_AFTER = 50_000
"""Net allocations between collections. Forebay creates few cycles, and a batch of records should not trigger one."""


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
