import asyncio
import gc
import weakref
from math import inf

import pytest

from forebay.runtime import python_gc
from forebay.runtime.python_gc import collection_paused, freeze_after_startup
from support.common.fake_clock import FakeClock


def test_garbage_collection_is_paused_in_the_block_and_then_resumed() -> None:
    with collection_paused():
        assert not gc.isenabled()
    assert gc.isenabled()


class Queue:
    def __init__(self) -> None:
        self.cycle = self


def test_cycle_that_was_created_at_the_start_is_freed_later(monkeypatch) -> None:
    monkeypatch.setattr(gc, "set_threshold", lambda _: None)
    gc.collect()  # Garbage of earlier tests must not be frozen.
    with freeze_after_startup():
        queue = Queue()
    reference = weakref.ref(queue)
    del queue
    gc.collect()
    assert reference() is None


@pytest.mark.parametrize(("max_blocks", "is_freed"), [(inf, True), (0, False)])
async def test_old_cycle_is_freed_regularly_unless_the_pause_would_be_long(monkeypatch, max_blocks, is_freed) -> None:
    monkeypatch.setattr(python_gc, "MAX_COLLECTED_BLOCKS", max_blocks)
    clock, queue = FakeClock(), Queue()
    reference = weakref.ref(queue)
    gc.collect()
    del queue
    collecting = asyncio.create_task(python_gc.collect_regularly(clock.sleep))
    await clock.run(python_gc.COLLECT_SECONDS)
    collecting.cancel()
    assert (reference() is None) == is_freed
