"""The stored message IDs of a queue with a deduplication window."""

from forebay.msgstore import RealDisk
from support.common.fake_clock import FakeClock
from support.store.hub import HubHarness, queue
from support.store.recorded_data import extract


async def test_recorded_ids_make_duplicates(tmp_path):
    """Never record the file again. The queue has consumed `early`, `one` and `zwölf`, and has forgotten the first."""
    extract("message-ids-v1.tar.xz", tmp_path)
    store = HubHarness(RealDisk(tmp_path), FakeClock(wall=1_700_000_030.0))
    await store.open(queue("orders", deduplication_window_ms=60_000))
    try:
        for id in ("early", "one", "zwölf", "new"):
            await store.publish("orders", id.encode(), message_id=id)
        assert await store.contents("orders") == [b"early", b"new"]
        assert "only 30 of 60 seconds" in store.status("orders").deduplication_problem
    finally:
        await store.close()
