"""The cases in which a node must not drop or delete a durable or retained sample. Redis and the core are fakes."""

import asyncio
from contextlib import asynccontextmanager
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.common.errors import FailedPreconditionError, InvalidArgumentError
from forebay.conduit.durable import subscription as subscription_module
from forebay.conduit.durable.block_cache import BlockCache
from forebay.conduit.durable.formats import Overflow, SubscriptionId, SubscriptionState
from forebay.conduit.durable.manager import DurableManager
from forebay.conduit.durable.recovery import Recovered
from forebay.conduit.durable.retained_writer import RetainedWriter
from forebay.conduit.durable.subscription import DurableSubscription
from forebay.conduit.subscription_handler import SubscriptionHandler
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.sample_history import RetainedSamples
from forebay.protocols.conduit.declarations.settings import DeclarationSettings
from forebay.protocols.conduit.subscribers import Delivery
from forebay.runtime.host import cancel_and_wait
from forebay.spill import SpillFullError
from forebay.spill.errors import SpillDiskError
from support.common.fake_clock import FakeClock, settle
from support.spill.memory_redis_table import MemoryRedisTable

SAMPLES = [b"1", b"2", b"3"]


@asynccontextmanager
async def running(writer):
    task = asyncio.create_task(writer.run())
    await settle()
    try:
        yield writer
    finally:
        await cancel_and_wait(task)


class Node:
    """The surroundings of one subscription."""

    def __init__(self):
        self.table = MemoryRedisTable()
        self.spill = Mock(redis_table=lambda _: self.table, available=True, failing_over=False, problem="")
        self.runtime = Mock()

    def subscription(self, state):
        identity = SubscriptionId("archive", "1", "/press")
        return running(
            DurableSubscription(identity, state, self.spill, "node", self.runtime, Mock(), FakeClock(), BlockCache())
        )


@pytest.fixture
def node():
    return Node()


async def deliver(subscription):
    """Return the number of samples that the sender need not keep."""
    taken = subscription(Delivery(b"peer", 1, "/press", SAMPLES))
    await settle()
    return taken


async def stored(subscription):
    deliveries = await subscription.log.read(subscription.log.state.acknowledged, 100)
    return [sample for delivery in deliveries for sample in delivery.samples]


@pytest.mark.parametrize(("obstacle", "taken"), [("full", 2), ("outage", 0), ("stopping", 0)])
async def test_blocking_subscription_leaves_what_it_cannot_store_to_the_sender(node, obstacle, taken):
    async with node.subscription(SubscriptionState(max_samples=2)) as subscription:
        node.spill.available = obstacle != "outage"
        subscription.closed = obstacle == "stopping"
        assert await deliver(subscription) == taken
        assert (await stored(subscription), subscription.log.state.dropped) == (SAMPLES[:taken], 0)


@pytest.mark.parametrize(("overflow", "kept"), [(Overflow.BLOCK, SAMPLES), (Overflow.DROP_OLDEST, SAMPLES[-1:])])
async def test_lowered_limit_drops_samples_only_with_drop_oldest(node, overflow, kept):
    async with node.subscription(SubscriptionState(overflow=overflow)) as subscription:
        await deliver(subscription)
        subscription.log.state.max_samples = 1
        await subscription.save()
        assert await stored(subscription) == kept


@pytest.mark.parametrize(("is_available", "taken", "dropped"), [(True, 2, 0), (False, 3, 1)])
async def test_full_buffer_drops_samples_only_during_an_outage(node, monkeypatch, is_available, taken, dropped):
    monkeypatch.setattr(subscription_module, "BUFFER_SAMPLES", 2)
    async with node.subscription(SubscriptionState(overflow=Overflow.DROP_OLDEST)) as subscription:
        node.spill.available = is_available
        assert (await deliver(subscription), subscription.log.state.dropped) == (taken, dropped)


async def test_samples_that_arrive_while_a_subscription_loads_are_acknowledged_when_stored(node, monkeypatch):
    monkeypatch.setattr(subscription_module, "BUFFER_SAMPLES", len(SAMPLES))
    is_loaded = asyncio.Event()
    node.table.load = is_loaded.wait
    async with node.subscription(SubscriptionState(overflow=Overflow.DROP_OLDEST)) as subscription:
        assert [await deliver(subscription), await deliver(subscription)] == [len(SAMPLES), 0]
        (hold,) = node.runtime.core.reception.holds.take.call_args.args
        node.runtime.core.release.assert_not_called()
        is_loaded.set()
        await settle()
        assert (await stored(subscription), node.runtime.core.release.call_args.args[0]) == (SAMPLES, hold)


@pytest.mark.parametrize("overflow", list(Overflow))
async def test_samples_of_a_failed_write_are_acknowledged_only_with_drop_oldest(node, overflow):
    async with node.subscription(SubscriptionState(overflow=overflow)) as subscription:
        node.table.is_failing = True
        await deliver(subscription)
        (hold,) = node.runtime.core.reception.holds.take.call_args.args
        released = [call.args[0] for call in node.runtime.core.release.call_args_list]
        assert (hold in released) == (overflow is Overflow.DROP_OLDEST)


@pytest.mark.parametrize(
    ("overflow", "error", "deliveries", "is_replaced"),
    [
        (Overflow.DROP_OLDEST, SpillFullError, 2, True),
        (Overflow.DROP_OLDEST, SpillFullError, 1, False),
        (Overflow.DROP_OLDEST, SpillDiskError, 2, False),
        (Overflow.BLOCK, SpillFullError, 2, False),
    ],
)
async def test_stored_samples_are_replaced_only_if_redis_and_the_buffer_lack_memory(
    node, monkeypatch, overflow, error, deliveries, is_replaced
):
    monkeypatch.setattr(subscription_module, "BUFFER_SAMPLES", len(SAMPLES))
    async with node.subscription(SubscriptionState(overflow=overflow)) as subscription:
        await deliver(subscription)
        node.table.change, node.table.exchange = AsyncMock(side_effect=error("refused")), AsyncMock(return_value=True)
        for _ in range(deliveries):
            await deliver(subscription)
        assert node.table.exchange.called == is_replaced


async def test_partly_acknowledged_batch_survives_the_acknowledgement_and_a_restart(node):
    async with node.subscription(SubscriptionState()) as subscription:
        await deliver(subscription)
        await subscription.acknowledge(subscription.log.end - 1)
        assert await stored(subscription) == SAMPLES[-1:]
    async with node.subscription(None) as restarted:
        assert await stored(restarted) == SAMPLES[-1:]


async def test_position_beyond_the_last_sample_cannot_be_acknowledged(node):
    async with node.subscription(SubscriptionState()) as subscription:
        await deliver(subscription)
        with pytest.raises(InvalidArgumentError, match="no sample has yet"):
            await subscription.acknowledge(subscription.log.end + 1)
        assert await stored(subscription) == SAMPLES


async def test_acknowledgement_for_an_earlier_incarnation_deletes_nothing(node):
    async with node.subscription(SubscriptionState()) as subscription:
        await deliver(subscription)
        handler = SubscriptionHandler(Mock(durable={"archive": subscription}))
        request = pb.AcknowledgeRequest(name="archive", incarnation="0", position=subscription.log.end)
        with pytest.raises(FailedPreconditionError, match="consume it again"):
            await handler.acknowledge(request)
        assert await stored(subscription) == SAMPLES


async def test_only_the_retained_samples_of_a_discarded_resource_leave_redis():
    table, retained = MemoryRedisTable(), RetainedSamples(DeclarationSettings())
    async with running(RetainedWriter(table, retained, FakeClock())) as writer:
        for uri in ("/kept", "/discarded"):
            retained.keep(uri, SAMPLES, 1)
        await writer.written()
        retained.discard("/discarded")
        await writer.written()
    assert list(table.rows) == [b"/kept"]


@pytest.mark.parametrize("problem", ["", "the stored format has version 2"])
def test_retained_samples_that_cannot_be_read_are_not_overwritten(node, problem):
    node.runtime.core.declarations.histories.retained = RetainedSamples(DeclarationSettings())
    manager = DurableManager(node.spill, "node", node.runtime, Mock(), FakeClock(), Mock())
    manager.start(Recovered([], node.spill, [], problem), lambda: None)
    assert (manager.retained_writer is None, manager.retained_problem) == (bool(problem), problem)
