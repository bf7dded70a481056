"""Each queue deduplicates the messages of named publishers."""

from itertools import islice

import pytest

from forebay.api.v1alpha1 import StoreSpec
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.queueing.publishing import gaps
from forebay.store.queueing.publishing.messages import Messages
from support.store.hub import CONFIRMED, DUPLICATE, REFUSED, UNROUTED, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow


def numbered(first, count, address="q"):
    return [message(address, b"%d" % number) for number in range(first, first + count)]


async def send(queues, name, first, count, address="q"):
    source = RecordingPublisher(queues.hub, name, first)
    source.send(numbered(first, count, address))
    outcomes = await source.outcomes(count)
    source.session.close()
    return outcomes


async def test_duplicates_are_skipped_per_publisher_and_new_messages_are_accepted(queues):
    await queues.open(queue("q"))
    assert await send(queues, "p", 1, 5) == [CONFIRMED] * 5
    assert await send(queues, "p", 3, 5) == [DUPLICATE] * 3 + [CONFIRMED] * 2
    assert await send(queues, "other", 3, 2) == [CONFIRMED] * 2
    assert await send(queues, "", 1, 1) == [CONFIRMED]
    assert await queues.contents("q") == [b"1", b"2", b"3", b"4", b"5", b"6", b"7", b"3", b"4", b"1"]
    assert queues.status("q").counters.duplicates == 3


async def test_concurrent_duplicate_is_reported_only_once_the_original_is_durable(queues):
    await queues.open(queue("q"))
    first, second = RecordingPublisher(queues.hub, "p"), RecordingPublisher(queues.hub, "p")
    first.send(numbered(1, 3))
    second.send(numbered(1, 3))
    assert second.poll() == []
    assert await second.outcomes(3) == [DUPLICATE] * 3
    assert first.poll() == [CONFIRMED] * 3


async def test_consumed_messages_are_still_deduplicated_after_restarts(queues):
    await queues.open(queue("q"))
    await send(queues, "p", 1, 4)
    assert len((await queues.hub.queue("q").get(4)).deliveries) == 4
    await queues.reopen()
    assert await send(queues, "p", 1, 5) == [DUPLICATE] * 4 + [CONFIRMED]
    await queues.reopen()
    await queues.reopen()
    assert await send(queues, "p", 5, 1) == [DUPLICATE]
    assert await queues.contents("q") == [b"5"]


async def test_each_queue_deduplicates_independently(queues):
    await queues.open(queue("a", bindings=("q",)))
    await send(queues, "p", 1, 2)
    await queues.apply(queue("a", bindings=("q",)), queue("b", bindings=("q",)))
    assert await send(queues, "p", 1, 3) == [CONFIRMED] * 3
    assert await queues.contents("a") == [b"1", b"2", b"3"]
    assert await queues.contents("b") == [b"1", b"2", b"3"]
    assert await send(queues, "p", 1, 3) == [DUPLICATE] * 3


async def test_batch_with_several_addresses_is_routed_and_deduplicated(queues):
    await queues.open(queue("a"), queue("b"))
    mixed = [message("ab"[number % 2], b"%d" % number) for number in range(6)]
    for expected in (CONFIRMED, DUPLICATE):
        source = RecordingPublisher(queues.hub, "p", 0)
        source.send(mixed)
        assert await source.outcomes(6) == [expected] * 6
    assert await queues.contents("a") == [b"0", b"2", b"4"]
    assert await queues.contents("b") == [b"1", b"3", b"5"]


async def test_refused_message_can_be_republished_with_the_same_number(queues):
    limited = {"max_length": 2, "overflow": "reject-publish"}
    await queues.open(queue("q", **limited))
    assert await send(queues, "p", 0, 4) == [CONFIRMED] * 2 + [REFUSED] * 2
    assert await send(queues, "z", 0, 1) == [REFUSED]
    await queues.hub.queue("q").purge()
    assert await send(queues, "p", 2, 2) == [CONFIRMED] * 2
    await queues.hub.queue("q").purge()
    assert await send(queues, "z", 0, 1) == [CONFIRMED]


async def test_refused_message_can_be_republished_after_later_ones_were_accepted(queues):
    limited = {"max_length": 2, "overflow": "reject-publish"}
    await queues.open(queue("q", **limited))
    assert await send(queues, "p", 1, 4) == [CONFIRMED] * 2 + [REFUSED] * 2
    await queues.hub.queue("q").purge()
    assert await send(queues, "p", 5, 1) == [CONFIRMED]
    assert await send(queues, "p", 1, 5) == [DUPLICATE] * 2 + [CONFIRMED, REFUSED, DUPLICATE]
    assert await queues.contents("q") == [b"5", b"3"]


async def test_wildcard_queue_stores_a_mixed_address_batch_once_and_in_order(queues):
    await queues.open(queue("all", bindings=("#",)), queue("a"), queue("few", bindings=("*",), max_length=2))
    for expected in (CONFIRMED, DUPLICATE):
        source = RecordingPublisher(queues.hub, "p")
        source.send([message("ab"[number % 2], b"%d" % number + bytes(5000 * (number % 3))) for number in range(6)])
        assert await source.outcomes(6) == [expected] * 6
    assert [body[:1] for body in await queues.contents("all")] == [b"0", b"1", b"2", b"3", b"4", b"5"]
    assert [body[:1] for body in await queues.contents("a")] == [b"0", b"2", b"4"]
    assert [body[:1] for body in await queues.contents("few")] == [b"4", b"5"]


@pytest.mark.parametrize("clean", [True, False])
async def test_refused_sequence_numbers_remain_usable_after_restarts(volatile, clean):
    await volatile.open(queue("q", max_length=1, overflow="reject-publish", max_priority=1))
    assert await send(volatile, "p", 1, 4) == [CONFIRMED] + [REFUSED] * 3
    for number in (5, 3, 2, 4):
        await volatile.hub.queue("q").purge()
        await volatile.restart(clean=clean)
        assert await send(volatile, "p", number, 1) == [CONFIRMED]
    await volatile.restart(clean=clean)
    assert await send(volatile, "p", 1, 5) == [DUPLICATE] * 5


async def test_messages_published_while_a_queue_was_detached_are_not_duplicates(queues):
    await queues.open()
    source = RecordingPublisher(queues.hub, "p")
    for number, specs in enumerate(([queue("q")], [], [queue("q")]), 1):
        await queues.apply(*specs)
        source.send(numbered(number, 1))
    assert await source.outcomes(3) == [CONFIRMED, UNROUTED, CONFIRMED]
    assert await send(queues, "p", 1, 3) == [DUPLICATE, CONFIRMED, DUPLICATE]


@pytest.mark.parametrize("batches", [[3], [1, 1, 1], [2, 1], [1, 2]])
async def test_an_unrouted_message_can_be_republished_with_its_number(queues, batches):
    await queues.open(queue("q"))
    messages = [message("q", b"1"), message("late", b"2"), message("q", b"3")]
    source, unsent = RecordingPublisher(queues.hub, "p"), iter(messages)
    for count in batches:
        source.send([next(unsent) for _ in range(count)])
    assert await source.outcomes(3) == [CONFIRMED, UNROUTED, CONFIRMED]
    await queues.apply(queue("q", bindings=("q", "late")))
    await queues.reopen()
    again = RecordingPublisher(queues.hub, "p")
    again.send(messages)
    assert await again.outcomes(3) == [DUPLICATE, CONFIRMED, DUPLICATE]


async def test_a_refused_message_is_no_duplicate_for_a_queue_that_takes_over_its_address(queues):
    await queues.open(queue("q"), queue("full", max_length=1, overflow="reject-publish"))
    messages = [message(address, b"x") for address in ("q", "full", "full", "q")]
    source = RecordingPublisher(queues.hub, "p")
    source.send(messages)
    assert await source.outcomes(4) == [CONFIRMED, CONFIRMED, REFUSED, CONFIRMED]
    await queues.apply(queue("q", bindings=("q", "full")))
    again = RecordingPublisher(queues.hub, "p", 3)
    again.send(messages[2:])
    assert await again.outcomes(2) == [CONFIRMED, DUPLICATE]


async def test_an_oversized_message_is_refused_alone_and_its_number_stays_free(queues):
    queues.store = StoreSpec.model_validate({"messages": {"maxSize": "1KB"}})
    await queues.open(queue("q"))
    source = RecordingPublisher(queues.hub, "p")
    source.send([message("q", bytes(size)) for size in (1, 2000, 1)])
    assert await source.outcomes(3) == [CONFIRMED, REFUSED, CONFIRMED]
    assert await send(queues, "p", 1, 3) == [DUPLICATE, CONFIRMED, DUPLICATE]


@pytest.mark.parametrize("lost", ["nowhere", "full"])
async def test_unaccepted_message_creates_no_dedup_gaps_for_the_rest_of_its_batch(queues, monkeypatch, lost):
    monkeypatch.setattr(gaps, "MAX_GAPS", 10)
    await queues.open(queue("a"), queue("b"), queue("full", max_length=1, overflow="reject-publish"))
    await send(queues, "", 1, 1, "full")
    batch = [message(address, b"x") for address in [*"ab" * 20, lost]]
    for expected in (CONFIRMED, DUPLICATE):
        source = RecordingPublisher(queues.hub, "p")
        for _ in range(3):
            source.send(batch)
        assert await source.outcomes(123) == [*[expected] * 40, REFUSED if lost == "full" else UNROUTED] * 3
        await queues.reopen()


@pytest.mark.parametrize("batches", [[3], [1, 1, 1], [2, 1], [1, 2]])
async def test_an_unrouted_message_of_an_ordered_origin_can_be_republished(queues, batches):
    async def publish(addresses):
        source = RecordingPublisher(queues.hub)
        origin = pb.Origin(publisher="p", numbers=addresses, ordered=True)
        messages = [message(address, b"x") for address in addresses.values()]
        source.session.publish(1, Messages(Messages.of(messages).contents, lambda: messages, origin))
        return await source.outcomes(len(messages))

    await queues.open(queue("q"))
    addresses = {10: "q", 20: "late", 30: "q"}
    unsent = iter(addresses.items())
    outcomes = [each for count in batches for each in await publish(dict(islice(unsent, count)))]
    assert outcomes == [CONFIRMED, UNROUTED, CONFIRMED]
    await queues.apply(queue("q", bindings=("q", "late")))
    assert await publish(addresses) == [DUPLICATE, CONFIRMED, DUPLICATE]


@pytest.mark.parametrize("last", [b"x", bytes(2000)], ids=["full", "oversized"])
async def test_refusal_creates_no_dedup_gaps_for_messages_routed_to_other_queues(queues, monkeypatch, last):
    monkeypatch.setattr(gaps, "MAX_GAPS", 10)
    queues.store = StoreSpec.model_validate({"messages": {"maxSize": "1KB"}})
    await queues.open(queue("a", max_length=20, overflow="reject-publish"), queue("b"))
    batch = [*(message(address, b"x") for address in "ab" * 20), message("a", last)]
    for expected in ([CONFIRMED] * 40, [DUPLICATE] * 40):
        source = RecordingPublisher(queues.hub, "p")
        source.send(batch)
        assert (await source.outcomes(41))[:40] == expected
        await queues.hub.queue("a").purge()


async def test_a_restarted_publisher_learns_the_highest_number_of_any_queue(queues):
    await queues.open(queue("a"), queue("b"))
    source = RecordingPublisher(queues.hub, "till", first=5)
    source.send([message("b", b"5"), message("a", b"6"), message("unrouted", b"7")])
    await source.outcomes(3)
    await queues.reopen()
    assert (await queues.hub.last_number("till"), await queues.hub.last_number("other")) == (6, None)
