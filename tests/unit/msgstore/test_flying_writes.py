from contextlib import closing

from forebay.msgstore import MessageStore, RealDisk
from forebay.msgstore.bodies.buffered_index import BufferedIndex
from forebay.msgstore.bodies.flying_writes import FlyingWrite, FlyingWrites, Put

ID = bytes(16)


def add_write(writes, refs=1, parts=(b"a", b"b")):
    write = FlyingWrite(Put(ID, parts, refs))
    writes.add(write)
    return write


def test_pending_write_reports_its_size_and_body():
    write = FlyingWrite(Put(ID, (b"ab", memoryview(b"cde"))))
    assert (write.size, write.body(), write.refs) == (5, b"abcde", 1)


def test_cancel_decrements_references_until_none_remain():
    writes = FlyingWrites()
    write = add_write(writes, refs=2)
    assert [writes.cancel(ID) for _ in range(3)] == [True, True, False]
    assert write.refs == 0


def test_cancel_applies_to_the_oldest_referenced_pending_write():
    writes = FlyingWrites()
    one, two = add_write(writes), add_write(writes)
    writes.cancel(ID)
    assert (one.refs, two.refs) == (0, 1)
    assert writes.find(ID) is two
    writes.cancel(ID)
    assert writes.find(ID) is None


def test_pending_write_set_is_empty_after_all_writes_are_discarded():
    writes = FlyingWrites()
    one, two = add_write(writes), add_write(writes)
    writes.discard(one)
    assert writes
    writes.discard(two)
    assert not writes
    assert not writes.cancel(ID)


async def test_put_that_is_overtaken_by_a_blocking_put_of_its_id_keeps_both_references(tmp_path, monkeypatch):
    puts = [Put(ID, (b"body",))]
    with closing(MessageStore.open(RealDisk(tmp_path), index=BufferedIndex)) as store:
        send = store._committer.send

        def send_late(*args):
            store.put_blocking(puts)
            return send(*args)

        monkeypatch.setattr(store._committer, "send", send_late)
        await store.put(puts)
        store.remove([ID])
        assert await store.fetch([ID]) == [b"body"]
        store.remove([ID])
        assert (store.stats.messages, store.stats.live_bytes) == (0, 0)
