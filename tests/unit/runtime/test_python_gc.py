import gc
import weakref

from forebay.runtime.python_gc import collection_paused, freeze_after_startup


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
