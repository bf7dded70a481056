"""A publisher name has one owner at a time."""

import pytest

from forebay.common.errors import AbortedError, FailedPreconditionError, InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker import publisher_owners
from forebay.store.broker.records import PUBLISHER
from forebay.store.queueing.publishing import fingerprints
from forebay.store.queueing.publishing.messages import read_batch
from support.store.calls import once
from support.store.hub import CONFIRMED, DUPLICATE, REFUSED
from support.store.socketless import SocketlessStore
from unit.store.grpc.streams import Requests


class Stream:
    def __init__(self, store, publisher="billing", **opening):
        self._requests = Requests(read_batch(pb.PublishRequest(publisher=publisher, **opening).SerializeToString()))
        self._responses = store.handle("Publish", self._requests)

    async def publish(self, number, body):
        request = pb.PublishRequest(first=number, messages=[pb.Message(address="invoices", body=body)])
        self._requests.send(read_batch(request.SerializeToString()))
        while not (confirms := (await anext(self._responses)).confirms):
            pass
        return confirms[0].outcome

    async def close(self):
        self._requests.end()
        async for _ in self._responses:
            pass


async def acquire(store, owner, publisher="billing"):
    await Stream(store, publisher, owner=owner, acquire=True).close()


@pytest.fixture
def stopped(tmp_path):
    store = SocketlessStore(tmp_path)
    store.add("StoreQueue", "invoices")
    return store


@pytest.fixture
async def store(stopped):
    async with stopped.running():
        yield stopped


async def test_name_can_be_acquired_only_once_its_stream_has_ended(store):
    first = Stream(store, owner="a", acquire=True)
    await first.publish(1, b"a1")
    with pytest.raises(FailedPreconditionError, match="'billing' is in use"):
        await acquire(store, "b")
    assert await first.publish(2, b"a2") == pb.OUTCOME_CONFIRMED
    await first.close()
    await acquire(store, "b")


@pytest.mark.slow
@pytest.mark.parametrize("owner", ["a", ""])
async def test_reconnect_replaces_its_own_stream(store, owner):
    dead = Stream(store, owner=owner)
    await dead.publish(1, b"one")
    reconnect = Stream(store, owner=owner)
    assert await reconnect.publish(1, b"one") == pb.OUTCOME_DUPLICATE
    with pytest.raises(AbortedError):
        await dead.publish(2, b"late")
    with pytest.raises(FailedPreconditionError):
        await acquire(store, "b")
    await reconnect.close()
    assert await store.bodies("invoices") == [b"one"]


async def test_dead_stream_that_is_read_late_does_not_replace_its_reconnect(store):
    dead = Stream(store)
    await anext(dead._responses)
    reconnect = Stream(store)
    await reconnect.publish(1, b"one")
    with pytest.raises(FailedPreconditionError):
        await dead.publish(1, b"one")
    assert await reconnect.publish(2, b"two") == pb.OUTCOME_CONFIRMED
    await reconnect.close()


@pytest.mark.quick("-1")
@pytest.mark.parametrize(("owner", "number"), [("", 1), ("", 5), ("a", 5)])
async def test_second_replica_without_an_owner_is_refused(store, owner, number):
    first = Stream(store, owner=owner)
    await first.publish(number, b"a1")
    with pytest.raises(FailedPreconditionError):
        await Stream(store).publish(1, b"b1")
    await first.close()


@pytest.mark.quick("b")
@pytest.mark.parametrize("successor", ["b", ""])
async def test_replaced_owner_cannot_return_after_a_restart(stopped, successor):
    async with stopped.running():
        await acquire(stopped, "a")
        stream = Stream(stopped, owner=successor, acquire=bool(successor))
        await stream.publish(1, b"b1")
        await stream.close()
    async with stopped.running():
        with pytest.raises(AbortedError, match="has taken over"):
            await Stream(stopped, owner="a").publish(1, b"a1")
        reconnect = Stream(stopped, owner=successor)
        assert await reconnect.publish(2, b"b2") == pb.OUTCOME_CONFIRMED
        await reconnect.close()


async def test_only_the_latest_owners_are_stored(store, monkeypatch):
    monkeypatch.setattr(publisher_owners, "MAX_RECORDS", 2)
    for name in "xyxz":
        await acquire(store, "a", name)
    keys = {key for key in store.session().broker.table.values if key.startswith(PUBLISHER.prefix)}
    assert keys == {"publisher/x", "publisher/z"}


async def test_user_with_many_names_displaces_only_its_own_owners(store, monkeypatch):
    monkeypatch.setattr(publisher_owners, "MAX_RECORDS", 2)
    for name in ("quiet/x", "busy/x", "busy/y", "busy/z"):
        await acquire(store, "a", name)
    keys = {key for key in store.session().broker.table.values if key.startswith(PUBLISHER.prefix)}
    assert keys == {"publisher/quiet/x", "publisher/busy/z"}


async def run(store, owner, *bodies, first=1, address="invoices"):
    messages = [pb.Message(address=address, body=body) for body in bodies]
    request = pb.PublishRequest(publisher="billing", owner=owner, acquire=bool(owner), first=first, messages=messages)
    responses = store.handle("Publish", once(read_batch(request.SerializeToString())))
    return [each.outcome async for response in responses for each in response.confirms for _ in range(each.count)]


@pytest.mark.slow
async def test_reused_number_is_refused_after_a_restart(stopped):
    async with stopped.running():
        await run(stopped, "a", b"1", b"2")
    async with stopped.running():
        assert await run(stopped, "b", b"1", b"other", b"3") == [DUPLICATE, REFUSED, CONFIRMED]


async def test_stream_without_an_owner_is_deduplicated_by_its_numbers(store):
    await run(store, "", b"1")
    assert await run(store, "", b"other") == [DUPLICATE]
    for outcome in (CONFIRMED, DUPLICATE):
        assert await run(store, "a", b"1", b"2") == [DUPLICATE, outcome]


async def test_messages_that_were_stored_without_a_checksum_are_not_stored_again(store):
    await run(store, "a", b"1")
    await run(store, "", b"2", first=2)  # as under an older primary
    for outcome in (CONFIRMED, DUPLICATE):
        assert await run(store, "b", b"1", b"2", b"3") == [DUPLICATE, DUPLICATE, outcome]


async def test_checksums_give_way_to_the_memory_limit_before_publishers_do(store):
    queue = store.session().broker.publisher._hub.queue("invoices").live
    await Stream(store, "earlier").publish(1, b"1")
    bodies = [b"%d" % number for number in range(1000)]
    await run(store, "a", *bodies)
    queue.forget_publishers(4096)
    assert queue.deduplication.memory_bytes <= 4096
    assert queue.deduplication.highest(b"earlier") == 1
    assert await run(store, "b", b"other", first=1000) == [REFUSED]
    assert set(await run(store, "c", *bodies)) == {DUPLICATE}


def test_each_of_many_publishers_keeps_its_latest_checksums(monkeypatch):
    monkeypatch.setattr(fingerprints, "MAX_BLOCKS", 2)
    checksums = fingerprints.Fingerprints(lambda _name, _value: None)
    names = [b"%d" % number for number in range(8)]
    highest = None
    for number in (1, 100, 200):
        for name in names:
            checksums.add(name, [(number, 7)], highest)
        highest = number
    for name in names:
        assert checksums.compare(name, [(1, 7), (200, 7)], 200) == [fingerprints.Verdict.SAME] * 2


@pytest.mark.parametrize("turns", [b"a", b"aaab", b"aaaabc"])
def test_publishers_with_scattered_numbers_keep_an_equal_share_of_the_latest(monkeypatch, turns):
    monkeypatch.setattr(fingerprints, "MAX_BLOCKS", 48)
    checksums = fingerprints.Fingerprints(lambda _name, _value: None)
    sent = {name: [] for name in turns}
    for turn in range(200):
        name, message = turns[turn % len(turns)], (1000 * turn, 7)
        checksums.add(b"%c" % name, [message], None)
        sent[name].append(message)
        latest = sent[name][-24 // len(sent) :]
        assert set(checksums.compare(b"%c" % name, latest, message[0])) == {fingerprints.Verdict.SAME}


async def test_number_that_went_to_another_queue_is_no_duplicate(store):
    store.add("StoreQueue", "refunds")
    await store.apply()
    messages = [pb.Message(address=address) for address in ("invoices", "refunds", "invoices")]
    request = pb.PublishRequest(publisher="billing", owner="a", first=1, messages=messages)
    async for _ in store.handle("Publish", once(read_batch(request.SerializeToString()))):
        pass
    for outcome in (CONFIRMED, DUPLICATE):
        assert await run(store, "b", b"new", first=2) == [outcome]


async def test_last_comparison_decides_where_checksums_were_dropped(store, monkeypatch):
    monkeypatch.setattr(fingerprints, "MAX_BLOCKS", 1)
    bodies = [b"%d" % number for number in range(300)]
    await run(store, "a", *bodies)
    assert set(await run(store, "b", *[b"other"] * 300)) == {REFUSED}
    assert set(await run(store, "c", *bodies)) == {DUPLICATE}


@pytest.mark.quick("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-billing")
@pytest.mark.parametrize(("owner", "publisher"), [("a" * 65, "billing"), ("", "billing"), ("a", "")])
async def test_invalid_owner_is_refused(store, owner, publisher):
    with pytest.raises(InvalidArgumentError):
        await acquire(store, owner, publisher)
