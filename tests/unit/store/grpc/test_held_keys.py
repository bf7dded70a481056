"""With `keep_key_order`, no message of a stream overtakes a refused one with the same ordering key."""

import asyncio

import pytest

from forebay.common.errors import InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing import held_keys
from forebay.store.queueing.publishing.messages import read_batch
from support.store.hub import restart_quickly
from support.store.socketless import SocketlessStore
from unit.store.grpc.streams import Requests

KEYED = {"bindings": ["events"], "orderingKey": "header:account"}
SMALL = {"maxLength": 2, "overflow": "RejectPublish"}


def event(name, **fields):
    """Return a message such as `a1`, whose key is `a`. One such as `-1` has no key."""
    headers = {} if name[0] == "-" else {"account": name[0]}
    return pb.Message(**{"address": "events", "body": name.encode(), "headers": headers, **fields})


class Stream:
    def __init__(self, store, publisher="bank", first=1, keep_key_order=True, **opening):
        request = pb.PublishRequest(publisher=publisher, keep_key_order=keep_key_order, isolate_faults=True, **opening)
        self._requests = Requests(read_batch(request.SerializeToString()))
        self._responses = store.handle("Publish", self._requests)
        self.next = first
        self.held = set()
        self.reasons = []

    async def publish(self, *messages, **fields):
        """Return `+` for each stored message, and `x` for each refused one."""
        messages = [event(each) if isinstance(each, str) else each for each in messages]
        request = pb.PublishRequest(first=self.next, messages=messages, **fields)
        self._requests.send(read_batch(request.SerializeToString()))
        self.next += len(messages)
        outcomes = ""
        while len(outcomes) < len(messages):
            for confirm in (await anext(self._responses)).confirms:
                outcomes += ("x" if confirm.outcome == pb.OUTCOME_REFUSED else "+") * confirm.count
                self.held.update(confirm.held_keys)
                self.reasons.append(confirm.reason)
        return outcomes

    async def close(self):
        self._requests.end()
        async for _ in self._responses:
            pass


@pytest.fixture
async def store(tmp_path):
    store = SocketlessStore(tmp_path)
    store.spec["messages"] = {"maxSize": "64Ki"}
    store.add("StoreQueue", "small", **KEYED, **SMALL)
    async with store.running():
        yield store


async def refuse_key_a(store, stream):
    """Have `a2` refused, and then empty the queue."""
    assert await stream.publish("a1", "b1", "a2") == "++x"
    await store.call("Purge", queue="small")


async def test_only_the_refused_key_of_that_stream_is_held(store):
    stream = Stream(store)
    await refuse_key_a(store, stream)
    assert await stream.publish("a3", "b2") == "x+"
    assert "would overtake" in stream.reasons[-2]
    assert (await store.call("GetQueue", queue="small")).status.counters.refused == 2
    await store.call("Purge", queue="small")
    # Small requests of several streams share a batch.
    assert await asyncio.gather(stream.publish("a4"), Stream(store, "other").publish("a9")) == ["x", "+"]


async def test_messages_without_a_key_are_not_held(store):
    stream = Stream(store)
    assert await stream.publish("-1", "-2", "-3") == "++x"
    await store.call("Purge", queue="small")
    assert await stream.publish("-4", "a1") == "++"


async def test_plain_stream_holds_nothing(store):
    stream = Stream(store, keep_key_order=False)
    await refuse_key_a(store, stream)
    assert await stream.publish("a3") == "+"
    assert not stream.held


async def test_other_queues_get_everything_once_and_the_repetition_fills_the_gaps_in_order(store):
    store.add("StoreQueue", "large", **KEYED)
    store.add("StoreQueue", "plain", bindings=["events"])
    await store.apply()
    stream = Stream(store)
    await refuse_key_a(store, stream)
    assert await stream.publish("a3", "b2") == "x+"
    await stream.close()
    await store.call("Purge", queue="small")
    assert await Stream(store).publish("a1", "b1", "a2", "a3", "b2") == "+++++"
    assert await store.bodies("small") == [b"a2", b"a3"]
    assert await store.bodies("large") == await store.bodies("plain") == [b"a1", b"b1", b"a2", b"a3", b"b2"]


async def test_queue_without_an_ordering_key_holds_nothing(store):
    store.add("StoreQueue", "small", bindings=["events"], **SMALL)
    await store.apply()
    stream = Stream(store)
    await refuse_key_a(store, stream)
    assert await stream.publish("a3") == "+"


async def test_next_stream_continues_with_the_reported_keys(store):
    broken = Stream(store)
    await refuse_key_a(store, broken)
    assert await Stream(store, first=broken.next, held_keys=broken.held).publish("a3", "b2") == "x+"


async def test_client_can_hold_all_keys(store):
    assert await Stream(store, held_keys=[held_keys.ALL_QUEUES]).publish("a1", "-1") == "x+"


@pytest.mark.parametrize("fault", [{"body": bytes(70_000)}, {"amqp_properties": b"\xff"}])
async def test_faulty_message_holds_its_key(store, fault):
    store.add("StoreQueue", "small", **KEYED)
    await store.apply()
    assert await Stream(store).publish("a1", event("a2", **fault), "b1", "a3") == "+x+x"
    alone = Stream(store, "alone")
    assert await alone.publish(event("a4", **fault)) + await alone.publish("a5") == "xx"


async def test_message_with_unreadable_properties_is_refused_by_a_headers_exchange_too(store):
    store.add("StoreExchange", "sorter", type="headers")
    store.add("StoreQueue", "sorted", exchangeBindings=[{"exchange": "sorter", "headers": {"account": "a"}}])
    await store.apply()
    assert await Stream(store).publish(event("a1", exchange="sorter", amqp_properties=b"\xff"), "b1") == "x+"


async def test_message_that_is_lost_in_a_crash_of_its_queue_holds_its_key(store, monkeypatch):
    restart_quickly(monkeypatch)
    queue = store.session().broker.queue("small")
    live = queue.live
    stream = Stream(store)
    with monkeypatch.context() as patch:
        patch.setattr(live.core.backing, "take", lambda: 1 / 0)
        assert await stream.publish("a1") == "x"
    while queue.live in (None, live):
        store.clock.advance(1)
        await asyncio.sleep(0.001)
    await store.call("Purge", queue="small")
    assert await stream.publish("a2", "b1") == "x+"
    assert stream.held


async def test_too_many_held_keys_hold_only_their_whole_queue(store, monkeypatch):
    monkeypatch.setattr(held_keys, "MAX_KEYS", 2)
    store.add("StoreQueue", "large", **KEYED)
    await store.apply()
    stream = Stream(store)
    assert await stream.publish("a1", "b1", "c1", "d1", "e1", "f1") == "++xxxx"
    assert len(stream.held) == 3
    await store.call("Purge", queue="small")
    assert await stream.publish("g1", "-1") == "x+"
    assert len(await store.bodies("large")) == 8


@pytest.mark.quick("opening1-fields1-send at most", "opening2-fields2-omit one")
@pytest.mark.parametrize(
    ("opening", "fields", "problem"),
    [
        ({"publisher": ""}, {}, "without a publisher"),
        ({"held_keys": range(held_keys.MAX_RETURNED + 1)}, {}, "send at most"),
        ({}, {"origin": pb.Origin(publisher="source", numbers=[1])}, "omit one"),
    ],
)
async def test_request_for_which_the_order_cannot_be_kept_is_invalid(store, opening, fields, problem):
    with pytest.raises(InvalidArgumentError, match=problem):
        await Stream(store, **opening).publish("a1", **fields)
