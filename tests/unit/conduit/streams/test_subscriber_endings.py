"""A subscriber's samples reach its stream or are counted, however it ends. The core is a fake."""

import asyncio
import time
from contextlib import aclosing, suppress
from unittest.mock import Mock

import pytest
from structlog.testing import capture_logs

from forebay.common.errors import UnavailableError
from forebay.conduit import servicer as servicer_module
from forebay.conduit.discards import UNCONFIRMED, DiscardReport
from forebay.conduit.servicer import ConduitServicer
from forebay.conduit.streams.attachments import Attachments
from forebay.conduit.streams.declarations import Subscriber
from forebay.conduit.streams.sample_counters import SampleCounters
from forebay.conduit.streams.subscriber_queue import Slow, SubscriberQueue
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.subscribers import Delivery
from support.common.fake_clock import FakeClock
from support.common.virtual_time import on_virtual_time

GRACE_SECONDS = 10
LIMIT = 10


class Node:
    """A servicer with one subscriber. A call's context only says whether the client accepts empty responses."""

    def __init__(self):
        self.counters = SampleCounters()
        self.runtime = Mock()
        self.queue = SubscriberQueue(LIMIT, Slow.END)
        self.subscriber = Subscriber(self.runtime, self.queue, "/press", DiscardReport(self.counters, FakeClock()))
        self.servicer = ConduitServicer()
        attachments = Mock(Attachments, get=lambda *_: self.subscriber)
        self.servicer.node = Mock(attachments=attachments, counters=self.counters, runtime=self.runtime)

    def put(self, count):
        return self.queue.put(Delivery(b"peer", 1, "/press", [b"sample"] * count))

    async def subscribe(self, *, accepts_empty=True):
        call = self.servicer.Subscribe(pb.SubscribeRequest(), accepts_empty)
        await anext(call)
        return call

    async def stop(self):
        """Return the seconds for which the subscribers have delayed the stop."""
        began = time.monotonic()
        self.servicer.end()
        await self.servicer.flush_subscribers(began + GRACE_SECONDS)
        return time.monotonic() - began


@pytest.fixture
def node(monkeypatch):
    node = Node()
    monkeypatch.setattr(node.servicer, "_client", lambda *_: (node.servicer.node, None))
    monkeypatch.setattr(servicer_module, "send_heartbeats", Mock())
    monkeypatch.setattr(servicer_module, "accepts_empty_responses", bool)
    return node


async def read_rest(call, after=0.0):
    """Return the number of samples in each response, or "last"."""
    await asyncio.sleep(after)
    found = []
    with suppress(UnavailableError):
        async for response in call:
            found.append("last" if response.last else sum(len(each.samples) for each in response.deliveries))  # noqa: PERF401
    return found


@pytest.mark.parametrize("lag", [0, 0.1])
@on_virtual_time
async def test_stop_waits_briefly_for_a_subscriber_that_keeps_up(node, lag):
    reading = asyncio.create_task(read_rest(await node.subscribe(), lag))
    node.put(3)
    assert lag <= await node.stop() < lag + 0.1
    assert reading.done()
    assert (reading.result(), node.counters.delivered) == ([3], 3)


@pytest.mark.parametrize(("accepts_empty", "responses"), [(True, [3, "last"]), (False, [3])])
@on_virtual_time
async def test_stream_that_is_behind_stays_open_for_most_of_the_grace_period(node, accepts_empty, responses):
    call = await node.subscribe(accepts_empty=accepts_empty)
    node.put(3)
    began = time.monotonic()
    assert await node.stop() < 1
    with capture_logs() as logs:
        assert await read_rest(call) == responses
    assert GRACE_SECONDS - 1 < time.monotonic() - began < GRACE_SECONDS
    assert [(each["event"], each["samples"]) for each in logs] == [(UNCONFIRMED, 3)]


@on_virtual_time
async def test_stream_counts_as_behind_while_grpc_has_not_accepted_its_last_samples(node):
    call = await node.subscribe()
    node.put(3)
    await anext(call)
    await node.stop()
    assert await read_rest(call) == ["last"]


@on_virtual_time
async def test_subscriber_is_judged_only_when_the_running_queries_have_finished(node):
    call = await node.subscribe()
    reading = asyncio.create_task(read_rest(call))
    flushing = asyncio.create_task(node.servicer.flush_subscribers(time.monotonic() + GRACE_SECONDS))
    await asyncio.sleep(2)
    node.put(3)
    node.servicer.end()
    await flushing
    assert await reading == [3]


@on_virtual_time
async def test_stream_that_begins_during_a_stop_gets_its_queue_and_ends(node):
    node.put(3)
    await node.stop()
    assert await read_rest(await node.subscribe()) == [3]


@pytest.mark.parametrize(("is_stopping", "missed"), [(True, 3), (False, 0)], ids=["by a stop", "by the client"])
@on_virtual_time
async def test_node_counts_a_response_that_is_cut_off_unless_the_client_does(node, is_stopping, missed):
    async with aclosing(await node.subscribe()) as call:
        node.put(3)
        await anext(call)
        if is_stopping:
            node.servicer.end()
    assert node.counters.missed == missed


@on_virtual_time
async def test_queue_is_counted_once_it_is_undeclared_and_no_stream_reads_it(node):
    node.put(3)
    await (await node.subscribe()).aclose()
    assert node.counters.missed == 0
    call = await node.subscribe()
    node.subscriber.forget()
    assert node.counters.missed == 0
    await call.aclose()
    assert node.counters.missed == 3


def test_undeclared_subscriber_without_a_stream_leaves_the_core_and_its_queue_is_counted(node):
    node.put(3)
    node.subscriber.forget()
    node.runtime.participant.forget_subscriber.assert_called_once()
    assert node.counters.missed == 3


@on_virtual_time
async def test_subscriber_that_overflows_leaves_the_core_once(node):
    with capture_logs() as logs:
        assert (node.put(LIMIT + 1), node.put(1)) == (LIMIT, 0)
    assert ["overflowed" in each["event"] for each in logs] == [True]
    await asyncio.sleep(0)
    left = ["participant.forget_subscriber", "advance"]
    assert [name for name, *_ in node.runtime.method_calls] == left
    # Another subscriber may have its number by now.
    await node.servicer.Pull(pb.PullRequest(), None)
    node.subscriber.forget()
    assert [name for name, *_ in node.runtime.method_calls] == left


@on_virtual_time
async def test_client_that_is_behind_gets_small_responses_until_it_has_caught_up(node):
    node.queue = node.subscriber.queue = SubscriberQueue(3000, Slow.PACE)
    call = await node.subscribe()
    sizes = []
    for count in (3000, 2999):
        node.put(count)
        while node.queue.samples:
            deliveries = (await anext(call)).deliveries
            assert max(len(each.samples) for each in deliveries) == 100
            sizes.append(sum(len(each.samples) for each in deliveries))
    await call.aclose()
    assert sizes == [1024, 1024, 952, 2999]
