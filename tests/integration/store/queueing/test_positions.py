"""Reading a queue by position: claims, ranges and commits."""

import tarfile

import pytest

from forebay.common.errors import FailedPreconditionError, InvalidArgumentError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing import incarnation
from support.common.archives import extract_all
from support.common.environment import DATA
from support.store.hub import RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow

LOWER = 1 << 48
"""First position of the second highest priority level."""


def bodies(count, size=0):
    return [str(number).encode().ljust(size) for number in range(count)]


async def read(hub, start, end, **fields):
    request = pb.ReadRangeRequest(queue="q", range=pb.PositionRange(start=start, end=end), **fields)
    return pb.ReadRangeResponse.FromString(await hub.queue(request.queue).read_range(request))


async def positions_of(hub, token=None, **fields):
    return await hub.queue("q").positions(pb.GetPositionsRequest(queue="q", token=token, **fields))


async def refusal(call):
    with pytest.raises(FailedPreconditionError) as refused:
        await call
    return refused.value.reason


def pairs(ranges):
    return [(each.start, each.end) for each in ranges]


async def test_commit_removes_the_messages_before_a_position_once(queues):
    hub = await queues.open(queue("q"))
    await queues.publish("q", *bodies(10))
    token = await hub.queue("q").claim("reader")
    (level,) = (await positions_of(hub, token)).levels

    assert (level.first, level.next, level.count, level.reserved) == (0, 10, 10, 10)
    assert [await hub.queue("q").commit_positions(token, [position]) for position in (7, 7, 3)] == [7, 0, 0]
    assert await queues.contents("q") == [b"7", b"8", b"9"]
    assert queues.status("q").counters.acked == 7


@pytest.mark.parametrize("size", [10, 5000])
async def test_a_queue_on_disk_is_read_in_pages_and_committed(queues, size):
    await queues.open(queue("q"))
    await queues.publish("q", *bodies(2500, size))
    hub = await queues.reopen()
    token = await hub.queue("q").claim("reader")
    await positions_of(hub, token)

    found, start = [], 100
    while start < 2400:
        page = await read(hub, start, 2400, max_bytes=300 * size)
        assert 0 < sum(len(message.body) for message in page.messages) <= 300 * size
        assert pairs(page.positions) == [(start, page.next)]
        found += [message.body for message in page.messages]
        start = page.next

    assert found == bodies(2400, size)[100:]
    assert await hub.queue("q").commit_positions(token, [2400]) == 2400
    await queues.reopen()
    assert await queues.contents("q") == bodies(2500, size)[2400:]


async def test_a_commit_frees_the_disk_without_further_traffic(queues, tmp_path):
    await queues.open(queue("q"))
    await queues.publish("q", *bodies(3000, 3000))
    hub = await queues.reopen()
    token = await hub.queue("q").claim("reader")
    await positions_of(hub, token)
    assert list(tmp_path.rglob("*.segment"))

    await hub.queue("q").commit_positions(token, [3000])
    await queues.until(lambda: not list(tmp_path.rglob("*.segment")))


async def test_a_message_above_the_size_limit_is_read_alone(queues):
    hub = await queues.open(queue("q"))
    await queues.publish("q", *bodies(2, 100))
    page = await read(hub, 0, 2, max_bytes=1)
    assert (len(page.messages), page.next) == (1, 1)


async def test_each_priority_level_has_its_own_positions(queues):
    hub = await queues.open(queue("q", max_priority=1))
    await queues.publish("q", b"low 0", b"low 1")
    await queues.publish("q", b"high 0", b"high 1", priority=1)
    token = await hub.queue("q").claim("reader")
    levels = (await positions_of(hub, token)).levels

    assert [(each.priority, each.first, each.next) for each in levels] == [(1, 0, 2), (0, LOWER, LOWER + 2)]
    assert [message.body for message in (await read(hub, 1, 5)).messages] == [b"high 1"]
    assert await hub.queue("q").commit_positions(token, [LOWER + 1]) == 1
    assert await queues.contents("q") == [b"high 0", b"high 1", b"low 1"]


async def test_gaps_are_reported_and_a_commit_does_not_reach_past_them(queues):
    hub = await queues.open(queue("q", redelivery_delay_ms=60_000, max_redelivery_delay_ms=60_000))
    await queues.publish("q", *bodies(8))
    tap = RecordingConsumer(hub, "q", credit=4)
    await tap.deliveries(4)
    await tap.settle_safely(1, disposition=pb.DISPOSITION_REQUEUE)
    await tap.settle_safely(2, 3)
    tap.close()
    token = await hub.queue("q").claim("reader")
    (level,) = (await positions_of(hub, token)).levels

    assert (level.first, level.count, pairs(level.gaps)) == (0, 5, [(1, 4)])
    assert pairs((await read(hub, 0, 5)).positions) == [(0, 1), (4, 5)]
    assert await hub.queue("q").commit_positions(token, [5]) == 2
    assert await queues.contents("q") == [b"5", b"6", b"7"]


async def test_a_claim_keeps_everyone_else_from_removing_messages_until_it_is_released(volatile):
    hub = await volatile.open(queue("q", expires_ms=1000, max_priority=1))
    await volatile.publish("q", b"kept")
    await hub.queue("q").claim("reader")
    hub = await volatile.restart(clean=False)
    await volatile.pass_time(5)

    assert volatile.status("q").claimed_by == "reader"
    assert {
        await refusal(call) for call in (hub.queue("q").get(1), hub.queue("q").purge(), hub.queue("q").claim("other"))
    } == {"CLAIMED"}
    with pytest.raises(FailedPreconditionError, match="forebay store release q"):
        RecordingConsumer(hub, "q")
    assert [await hub.queue("q").release(), await hub.queue("q").release()] == ["reader", ""]
    hub = await volatile.restart(clean=False)
    assert [each.message.body for each in (await hub.queue("q").get(1)).deliveries] == [b"kept"]


async def test_a_queue_with_a_consumer_or_without_durability_cannot_be_claimed(queues):
    hub = await queues.open(queue("q"), queue("passing", durable=False))
    RecordingConsumer(hub, "q")
    assert await refusal(hub.queue("q").claim("reader")) == "EXCLUSIVE"
    assert await refusal(hub.queue("passing").claim("reader")) == "POSITIONS_UNSUPPORTED"


@pytest.mark.parametrize("clean", [True, False])
async def test_the_positions_of_lost_transient_messages_are_not_assigned_again(volatile, clean):
    hub = await volatile.open(queue("q"))
    await volatile.publish("q", *bodies(3), transient=True)
    token = await hub.queue("q").claim("reader")
    await positions_of(hub, token)
    hub = await volatile.restart(clean=clean)
    await volatile.publish("q", b"unread")

    assert await hub.queue("q").commit_positions(token, [3]) == 0
    await volatile.restart(clean=clean)
    assert [each.position for each in await volatile.browse("q")] == [3]


@pytest.mark.parametrize("clean", [True, False])
async def test_a_claim_makes_transient_messages_durable_and_counts_earlier_ones_as_expired(volatile, clean):
    hub = await volatile.open(queue("q"))
    await volatile.publish("q", *bodies(3), transient=True)
    token = await hub.queue("q").claim("reader")
    await positions_of(hub, token)
    await hub.queue("q").commit_positions(token, [1])
    await volatile.publish("q", b"small", bytes(200_000), transient=True)

    for _ in range(2):
        [level] = (await positions_of(await volatile.restart(clean=clean), token)).levels
        assert [(each.start, each.end) for each in level.expired] == [(1, 3)]
        assert await volatile.contents("q") == [b"small", bytes(200_000)]


async def test_a_read_with_the_id_of_a_deleted_queue_is_refused(queues):
    hub = await queues.open(queue("q"))
    assert await refusal(read(hub, 0, 1, queue_id="uid-of-its-predecessor")) == "QUEUE_REPLACED"


@pytest.mark.parametrize(("start", "end"), [(5, 4), (0, LOWER), (LOWER, LOWER + 1)])
async def test_a_range_outside_one_level_is_invalid(queues, start, end):
    hub = await queues.open(queue("q"))
    with pytest.raises(InvalidArgumentError, match="range"):
        await read(hub, start, end)


async def test_a_recorded_claim_keeps_its_owner_token_and_positions(queues, tmp_path):
    """Never record the file again. Its queue had a transient message at priority 1, and three others."""
    with tarfile.open(DATA / "claim-v1.tar.xz") as archive:
        extract_all(archive, tmp_path)
    hub = await queues.open(queue("q", max_priority=1))
    positions = await positions_of(hub)

    assert (positions.claimed_by, positions.reserved_without_incarnation) == ("reader", True)
    assert [(each.first, each.reserved, each.next) for each in positions.levels] == [
        (1, 1, 1),
        (LOWER + 1, LOWER + 2, LOWER + 3),
    ]
    assert await hub.queue("q").commit_positions(7279145282336346588, [1, LOWER + 2]) == 1
    assert await queues.contents("q") == [b"later"]


async def test_the_incarnation_survives_a_crash_and_changes_when_the_queue_is_created_again(volatile):
    hub = await volatile.open(queue("q", max_priority=1))
    first = (await positions_of(hub)).incarnation
    hub = await volatile.restart(clean=False)
    assert (await positions_of(hub, incarnation=first)).incarnation == first

    await volatile.apply()
    await hub.erase("uid-q")
    await volatile.apply(queue("q", max_priority=1))
    await volatile.publish("q", b"unread", priority=1)
    token = await hub.queue("q").claim("reader")
    await positions_of(hub, token)

    calls = read(hub, 0, 1, incarnation=first), positions_of(hub, token, incarnation=first)
    assert {await refusal(call) for call in (*calls, hub.queue("q").commit_positions(token, [1], first))} == {
        "QUEUE_REPLACED"
    }
    assert await volatile.contents("q") == [b"unread"]


async def test_a_queue_that_is_not_durable_has_another_incarnation_after_a_restart(queues):
    first = await positions_of(await queues.open(queue("q", durable=False)))
    assert (await positions_of(await queues.reopen())).incarnation != first.incarnation


async def test_unknown_reached_position_resets_the_incarnation_only_for_the_claim_owner(queues):
    hub = await queues.open(queue("q"))
    await queues.publish("q", *bodies(5))
    token = await hub.queue("q").claim("reader")
    first = (await positions_of(hub)).incarnation

    assert await refusal(positions_of(hub, observe=True, reached=[3])) == "QUEUE_REPLACED"
    assert (await positions_of(hub)).incarnation == first
    assert await refusal(positions_of(hub, token, incarnation=first, reached=[3])) == "QUEUE_REPLACED"
    after = await positions_of(await queues.reopen())
    assert after.incarnation != first
    assert (after.levels[0].reserved, after.levels[0].observed) == (0, 0)


async def test_the_reservations_of_a_period_are_kept_for_a_limited_number_of_restarts(volatile, monkeypatch):
    monkeypatch.setattr(incarnation, "MAX_PERIODS", 2)
    hub = await volatile.open(queue("q"))
    token, periods = await hub.queue("q").claim("reader"), []
    for _ in range(4):
        await volatile.publish("q", b"one")
        periods.append((await positions_of(hub, token)).period)
        hub = await volatile.restart(clean=False)
    assert [(await positions_of(hub, period=period)).levels[0].reserved for period in periods] == [2, 2, 3, 4]


async def test_a_reservation_without_the_incarnation_is_remembered(queues):
    hub = await queues.open(queue("q"))
    token = await hub.queue("q").claim("reader")
    await queues.publish("q", b"one")
    await positions_of(hub, token, incarnation=(await positions_of(hub)).incarnation)
    hub = await queues.reopen()
    assert not (await positions_of(hub)).reserved_without_incarnation

    await queues.publish("q", b"two")
    await positions_of(hub, token)
    assert (await positions_of(await queues.reopen())).reserved_without_incarnation


async def test_observed_positions_are_not_assigned_again_and_cannot_be_committed(volatile):
    hub = await volatile.open(queue("q"))
    await volatile.publish("q", *bodies(3), transient=True)
    await positions_of(hub, observe=True)
    hub = await volatile.restart(clean=False)
    await volatile.publish("q", b"new")

    assert [each.position for each in await volatile.browse("q")] == [3]
    assert (
        await refusal(hub.queue("q").commit_positions(await hub.queue("q").claim("reader"), [3]))
        == "POSITION_NOT_RESERVED"
    )


@pytest.mark.parametrize("dead_letter_address", ["", "dead"])
async def test_expired_positions_are_distinguished_from_dropped_ones_after_a_crash(volatile, dead_letter_address):
    spec = queue("q", max_priority=1, max_length=4, dead_letter_address=dead_letter_address)
    hub = await volatile.open(spec, queue("dead"))
    token = await hub.queue("q").claim("reader")
    for body, ttl in [(b"dropped", None), (b"head", 1000), (b"kept", None), (b"middle", 1000), (b"kept", None)]:
        await volatile.publish("q", body, ttl_ms=ttl)
    await volatile.pass_time(2)
    await volatile.until(lambda: volatile.status("q").ready == 2 and not volatile.status("q").dead_letters_pending)
    await positions_of(hub, token)
    hub = await volatile.restart(clean=False)

    expired = [(LOWER + 1, LOWER + 2), (LOWER + 3, LOWER + 4)]
    assert pairs((await positions_of(hub)).levels[1].expired) == expired
    assert pairs((await read(hub, LOWER, LOWER + 5)).expired) == expired
    await hub.queue("q").commit_positions(token, [LOWER + 3])
    assert pairs((await positions_of(hub)).levels[1].expired) == expired[1:]


@pytest.mark.parametrize("claimed_first", [True, False])
async def test_read_range_reports_all_expired_ranges_beyond_the_listing_limit(timed, claimed_first):
    timed.checked = False
    hub = await timed.open(queue("q"))
    if claimed_first:
        await hub.queue("q").claim("reader")
    source = RecordingPublisher(hub)
    source.send([message("q", b"", ttl_ms=1000 if number % 2 else None) for number in range(2201)])
    await source.outcomes(2201)
    await timed.pass_time(2)
    await timed.until(lambda: timed.status("q").ready == 1101)
    await hub.queue("q").claim("reader")
    hub = await timed.reopen()

    expired, start = [], 0
    while start < 2201:
        page = await read(hub, start, 2201)
        expired, start = expired + pairs(page.expired), page.next
    assert expired == [(position, position + 1) for position in range(1, 2201, 2)]


@pytest.mark.parametrize("max_priority", [0, 1])
@pytest.mark.parametrize("clean", [True, False])
async def test_the_positions_of_expired_transient_messages_are_not_assigned_again(volatile, clean, max_priority):
    hub = await volatile.open(queue("q", max_priority=max_priority))
    await hub.queue("q").claim("reader")
    await volatile.publish("q", *bodies(3), transient=True, ttl_ms=1000, priority=max_priority)
    await volatile.pass_time(2)
    await volatile.until(lambda: not volatile.status("q").ready)
    await positions_of(hub)
    hub = await volatile.restart(clean=clean)
    await volatile.publish("q", b"new", priority=max_priority)

    level = (await positions_of(hub)).levels[0]
    assert (pairs(level.expired), level.first) == ([(0, 3)], 3)


async def test_a_reader_without_a_claim_keeps_a_queue_from_expiring(timed):
    hub = await timed.open(queue("q", expires_ms=10_000))
    await timed.publish("q", b"unread")
    for _ in range(3):
        await timed.pass_time(6)
        await positions_of(hub, observe=True)
    assert await timed.contents("q") == [b"unread"]


async def test_overflow_behind_a_transient_message_is_still_a_loss_after_a_restart(volatile):
    hub = await volatile.open(queue("q", max_length=3))
    await volatile.publish("q", b"transient", transient=True)
    await volatile.publish("q", *bodies(2))
    token = await hub.queue("q").claim("reader")
    await volatile.publish("q", *bodies(2))
    [level] = (await positions_of(await volatile.reopen(), token)).levels
    assert (level.first, list(level.expired)) == (2, [])
