"""The cases in which a service must not trim or delete a spool. The services and their spools are fakes.

The integration tests run the same code against Redis, but they are not in the quick tier.
"""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.conduit.durable.formats import SubscriptionState
from forebay.conduit.durable.subscription_log import SubscriptionLog
from forebay.conduit.spilling.publisher_spill_queue import PublisherSpillQueue
from forebay.outfeed.peer_manager import PeerManager
from forebay.router.overflow.backlog_worker import BacklogWorker, Fate
from forebay.router.overflow.overflow_pump import OverflowPump
from forebay.spill.batch_rows import BatchKey
from forebay.spill.errors import SpillHeldError
from forebay.spill.purge import purge
from forebay.spill.spool.limits import LimitEnforcer


class FakeSpill:
    """Has a spool for each owner."""

    def __init__(self, *owners):
        self.spools = {owner: AsyncMock(unread=0) for owner in owners}
        self.spool = self.spools.get

    async def owners(self):
        return list(self.spools)

    def purged(self):
        return [owner for owner, spool in self.spools.items() if spool.purge.called]


async def test_outfeed_purges_no_spool_of_a_peer_that_exists_or_has_just_returned():
    spill, feed_log = FakeSpill("present", "returning", "removed"), SimpleNamespace(peers={"present": 1})
    spill.spools["returning"].load.side_effect = lambda: feed_log.peers.update(returning=2)
    await PeerManager._purge_orphaned_spools(Mock(_spill=spill, _storage=Mock(feedlog=feed_log)))
    assert spill.purged() == ["removed"]
    assert not spill.spools["present"].load.called


async def test_purge_deletes_no_spool_while_the_service_holds_one():
    spill = FakeSpill("free", "held")
    spill.spools["held"].load = asyncio.Event().wait
    with pytest.raises(SpillHeldError):
        await anext(purge(spill, 0))
    assert spill.purged() == []


async def test_router_purges_no_spool_of_another_router_or_of_its_present_run():
    spill = FakeSpill("west/1/a", "east/2/a", "east/1/a")
    await OverflowPump._purge_stale_once(Mock(_spill=spill, _router_prefix="east/", _incarnation_prefix="east/2/"))
    assert spill.purged() == ["east/1/a"]


@pytest.mark.parametrize("fate", list(Fate))
async def test_router_purges_no_backlog_that_it_has_handed_over(fate):
    worker = AsyncMock(_backlog=SimpleNamespace(fate=fate, unwritten=0))
    await BacklogWorker._finish(worker)
    assert worker._spool.purge.called == (fate is not Fate.HANDED_OVER)


@pytest.mark.parametrize("is_settled", [False, True])
async def test_conduit_node_that_stops_purges_no_spool_with_unacknowledged_samples(is_settled):
    queue = AsyncMock(_incoming=(), _loaded=True, settled=is_settled)
    await PublisherSpillQueue.close(queue)
    assert (queue.purge.called, queue._spool.release.called) == (is_settled, not is_settled)


@pytest.mark.parametrize(
    ("max_samples", "max_bytes", "dropped"), [(30, 300, 0), (29, 300, 1), (30, 299, 10), (30, 1, 20)]
)
async def test_durable_subscription_drops_only_its_excess_and_never_its_newest_batch(max_samples, max_bytes, dropped):
    async def keys(_):
        for last in (10, 20, 30):
            yield BatchKey(last, 10, 100)

    log = SubscriptionLog(Mock(), SubscriptionState(max_samples, max_bytes))
    log.samples, log.nbytes, log.batches = 30, 300, AsyncMock(keys=keys)
    assert await log.trim() == log.state.dropped == dropped
    assert log.batches.delete.called == bool(dropped)


class Totals(SimpleNamespace):
    def __add__(self, _):
        return self


def fake_limits(entries=10, in_flight=0):
    """Return the limits of a spool of 100 bytes, whose oldest entry is 5 seconds old."""
    state = SimpleNamespace(backlog=Totals(bytes=100, entries=entries), deferred=None, resend=None)
    context = Mock(window=range(in_flight), metadata=Mock(state=lambda: state))
    return Mock(_context=context, _heads=AsyncMock(return_value=([Mock(since=5000)], 10_000)), _drop=AsyncMock())


@pytest.mark.parametrize(
    ("limit", "entries", "in_flight", "drops"),
    [(99, 10, 0, True), (100, 10, 0, False), (1, 1, 0, False), (1, 3, 2, False)],
)
async def test_size_limit_of_a_spool_spares_what_fits_is_in_flight_or_is_the_newest(limit, entries, in_flight, drops):
    fake = fake_limits(entries, in_flight)
    await LimitEnforcer._over_bytes(fake, limit, 100)
    assert fake._drop.called == drops


@pytest.mark.parametrize(("seconds", "drops"), [(4.9, True), (5, False)])
async def test_age_limit_of_a_spool_spares_younger_entries(seconds, drops):
    fake = fake_limits()
    await LimitEnforcer._over_age(fake, seconds, 100)
    assert fake._drop.called == drops


async def test_spool_without_limits_drops_nothing():
    fake = AsyncMock(_context=Mock(settings=SimpleNamespace(limit_bytes=None, limit_age=None)))
    assert await LimitEnforcer.enforce(fake, 100) is None
    assert (fake._over_bytes.called, fake._over_age.called) == (False, False)
