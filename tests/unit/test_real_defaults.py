"""Times and limits that the manual states and that other tests replace, with their real values."""

import asyncio
from pkgutil import resolve_name
from unittest.mock import AsyncMock, Mock

from forebay.announcer.forwarding.backpressure import Backpressure
from forebay.announcer.tracker import Tracker
from forebay.common.grpc.heartbeats import HeartbeatWriter
from forebay.conduit.configured_peers import ConfiguredPeers
from forebay.router.settings import RouterSettings
from forebay.store.amqp.unused_prefetch import UnusedPrefetch
from support.common.environment import CHECKOUT
from support.common.fake_clock import FakeClock
from support.common.loop_time import seconds_until
from unit.router.switches import attach, make_switch, parcel

LIMITS = {
    "protocols.store.jobs:MAX_NAMED_JOBS": "(queues.md#reservations) | {:,}.",
    "store.broker.undo_copies:MAX_LEVELS": "of deleted queues | {:,}.",
    "store.grpc.publish_stream:MAX_UNCONFIRMED": "on one gRPC stream | {:,} messages",
    "store.queueing.claims.expired_positions:MAX_BLOCKS": "that a queue records | {:,}.",
    "store.queueing.publishing.gaps:MAX_GAPS": "of those publishers | {:,} |",
    "store.queueing.publishing.message_ids:MAX_IDS": "`deduplicationWindow` | The latest {:,}, or",
    "runtime.grpc.open_calls:MAX_ADMINISTRATIVE_CALLS": "`Purge` | {:,}, in",
    "console.kinds.messages:REPLAY_SECONDS": "messages or {:g} seconds",
}


def test_limits_have_the_values_in_the_manual():
    page = " ".join((CHECKOUT / "docs/reference/limits.md").read_text().split())
    assert [name for name, text in LIMITS.items() if text.format(resolve_name(f"forebay.{name}")) not in page] == []


async def test_heartbeat_follows_25_seconds_of_silence():
    write, writers = AsyncMock(), []

    def start():
        writers.append(HeartbeatWriter(write))
        writers[0].start(lambda: "heartbeat")

    assert await seconds_until(start, lambda: write.called) == 25
    writers[0].abort()


async def test_unused_amqp_prefetch_applies_after_five_seconds():
    apply = Mock()
    assert await seconds_until(lambda: UnusedPrefetch().note(apply), lambda: apply.called) == 5


async def test_announcer_pauses_two_seconds_for_a_stalled_redis():
    backpressure = Backpressure()
    assert await seconds_until(backpressure.apply, lambda: not backpressure.pause) == 2


async def test_announcer_reports_its_queue_after_one_second_without_redis():
    tracker = Mock(**{"dispatcher.jobs.observer.sync": asyncio.Event().wait})
    syncing = asyncio.create_task(Tracker.sync(tracker))
    assert await seconds_until(lambda: None, syncing.done) == 1
    await syncing


def test_conduit_peer_is_unreachable_after_ten_seconds():
    clock, peer = FakeClock(), Mock(transport="udp", host="gateway", port=7447)
    peers, runtime = ConfiguredPeers(clock), Mock(unreached=[peer], resolver=Mock(found={peer: []}))
    for seconds, expected in ((0, []), (9.5, []), (0.5, ["PeerUnreachable"])):
        clock.advance(seconds)
        assert [each.reason for each in peers.degradations(runtime, ())] == expected


def test_router_holds_messages_for_eight_seconds_after_its_start():
    switch = make_switch(grace=RouterSettings().grace)
    switch.unknown_recipients.start()
    sender = attach(switch, "a")
    switch.parcels([parcel()], sender)
    for seconds, is_refused in ((7.9, False), (0.2, True)):
        switch.clock.advance(seconds)
        switch.tick()
        assert (sender.take() is not None) == is_refused
