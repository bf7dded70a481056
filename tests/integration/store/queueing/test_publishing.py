"""Publishing: ordered outcomes, routing, shared bodies and refusals."""

import pytest

from forebay.api.v1alpha1 import StoreSpec
from forebay.common.errors import InvalidArgumentError
from forebay.store.queueing.publishing.messages import Messages
from support.store.hub import CONFIRMED, REFUSED, UNROUTED, RecordingConsumer, RecordingPublisher, message, queue

pytestmark = pytest.mark.slow

LARGE = bytes(range(256)) * 40
"""Too large to be embedded."""


async def test_publish_outcomes_are_reported_as_ranges_in_message_order(queues):
    await queues.open(queue("q"))
    source = RecordingPublisher(queues.hub)
    source.send([message("q", b"x")] * 3)
    source.send([message("nowhere", b"x")] * 2)
    source.send([message("q", b"x"), message("nowhere", b"x")])
    await source.outcomes(7)
    runs = [(confirm.first, confirm.count, confirm.outcome) for confirm in source.confirms]
    assert sum(count for _, count, _ in runs) == 7
    assert source.poll() == [CONFIRMED] * 3 + [UNROUTED] * 2 + [CONFIRMED, UNROUTED]
    assert [first for first, _, _ in runs] == sorted(first for first, _, _ in runs)
    assert len(runs) <= 5
    assert source.session.unconfirmed == 0
    assert source.session.unconfirmed_bytes == 0


async def test_messages_are_routed_by_exact_and_wildcard_bindings(queues):
    await queues.open(
        queue("exact", bindings=("orders.eu.new",)),
        queue("word", bindings=("orders.*.new",)),
        queue("rest", bindings=("orders.#",)),
        queue("end", bindings=("#.new",)),
        queue("two", bindings=("orders.eu.new", "*.eu.*")),
    )
    for address in ("orders.eu.new", "orders.us.new", "orders", "orders.eu.old", "new", "bills"):
        await queues.publish(address, address.encode())
    found = {name: await queues.contents(name) for name in ("exact", "word", "rest", "end", "two")}
    assert found == {
        "exact": [b"orders.eu.new"],
        "word": [b"orders.eu.new", b"orders.us.new"],
        "rest": [b"orders.eu.new", b"orders.us.new", b"orders", b"orders.eu.old"],
        "end": [b"orders.eu.new", b"orders.us.new", b"new"],
        "two": [b"orders.eu.new", b"orders.eu.old"],
    }


async def test_changed_bindings_apply_without_a_restart(queues):
    await queues.open(queue("q", bindings=("old",)))
    assert await queues.publish("new", b"1") == [UNROUTED]
    await queues.apply(queue("q", bindings=("new",)))
    assert await queues.publish("new", b"2") == [CONFIRMED]
    assert await queues.publish("old", b"3") == [UNROUTED]
    assert await queues.contents("q") == [b"2"]


async def test_message_routed_to_a_hundred_queues_is_stored_once(queues):
    specs = [queue(f"q{number}", bindings=("news",)) for number in range(100)]
    await queues.open(*specs)
    for size in (10_000, 1_000):
        assert await queues.publish("news", *[bytes([number]) * size for number in range(20)]) == [CONFIRMED] * 20
    stats = queues.hub.snapshot().persistent
    assert stats.messages == 40
    assert 220_000 <= stats.live_bytes < 230_000
    for spec in specs:
        assert len(await queues.contents(spec.name)) == 40
        assert await queues.hub.queue(spec.name).purge() == 40
    await queues.until(lambda: queues.hub.snapshot().persistent.messages == 0)


async def test_shared_large_body_stays_readable_after_another_queue_consumes_it(queues):
    await queues.open(queue("idle", bindings=("a",)), queue("busy", bindings=("a",)))
    tap = RecordingConsumer(queues.hub, "busy", credit=1000, no_ack=True)
    for number in range(100):
        body = b"%d" % number + LARGE
        assert await queues.publish("a", body) == [CONFIRMED]
        response = await queues.hub.queue("idle").get(1)
        assert [delivery.message.body for delivery in response.deliveries] == [body]
    assert len(await tap.bodies(100)) == 100


async def test_transient_messages_and_non_durable_queues_are_cleared_by_a_restart(queues):
    await queues.open(queue("lasting"), queue("passing", durable=False))
    for body in (b"small", LARGE):
        await queues.publish("lasting", body)
        await queues.publish("lasting", body, transient=True)
        await queues.publish("passing", body)
    assert await queues.contents("lasting") == [b"small", b"small", LARGE, LARGE]
    assert await queues.contents("passing") == [b"small", LARGE]
    await queues.reopen()
    assert await queues.contents("lasting") == [b"small", LARGE]
    assert await queues.contents("passing") == []
    assert await queues.publish("passing", b"new") == [CONFIRMED]


@pytest.mark.parametrize("size", [0, 1, 4095, 4096, 5_000_000])
async def test_bodies_of_any_size_are_intact_after_a_restart(queues, size):
    await queues.open(queue("q"))
    body = bytes(number * 7 & 255 for number in range(min(size, 5000))) * (size // 5000 or 1)
    await queues.publish("q", body)
    await queues.reopen()
    assert await queues.contents("q") == [body]


async def test_body_that_looks_like_store_records_is_intact_after_a_restart(queues, tmp_path):
    await queues.open(queue("q"), queue("other", bindings=("q",)))
    await queues.publish("q", b"first")
    await queues.close()
    images = [path.read_bytes() for path in sorted(tmp_path.rglob("*")) if path.is_file()]
    assert len(images) >= 3
    await queues.open(*queues.specs)
    bodies = [image * 3 for image in images]
    await queues.publish("q", *bodies)
    await queues.reopen()
    assert await queues.contents("q") == [b"first", *bodies]


async def test_changed_max_message_size_applies_without_a_restart(queues):
    queues.store = StoreSpec.model_validate({"messages": {"maxSize": "10KB"}})
    await queues.open(queue("q"))
    queues.store = StoreSpec.model_validate({"messages": {"maxSize": "20KB"}})
    await queues.apply(queue("q"))
    assert await queues.publish("q", bytes(15_000)) == [CONFIRMED]


@pytest.mark.parametrize("number", [1, 2, 4, 100], ids=["back", "repeat", "gap", "far"])
async def test_non_consecutive_publish_sequence_number_is_rejected(queues, number):
    await queues.open(queue("q"))
    source = RecordingPublisher(queues.hub)
    source.send([message("q", b"1"), message("q", b"2")])
    with pytest.raises(InvalidArgumentError, match="expected 3"):
        source.session.publish(number, Messages.of([message("q", b"x")]))
    assert await source.outcomes(2) == [CONFIRMED] * 2


async def test_publish_sequence_numbers_may_start_anywhere_but_cannot_overflow(queues):
    await queues.open(queue("q"))
    source = RecordingPublisher(queues.hub, "p", first=(1 << 64) - 2)
    source.send([message("q", b"1"), message("q", b"2")])
    assert await source.outcomes(2) == [CONFIRMED] * 2
    with pytest.raises(InvalidArgumentError, match="too high"):
        source.send([message("q", b"3")])
    zero = RecordingPublisher(queues.hub, "z", first=0)
    zero.send([message("q", b"3")])
    assert await zero.outcomes(1) == [CONFIRMED]


async def test_client_cannot_set_server_assigned_message_fields(queues):
    await queues.open(queue("q"))
    forged = message("q", b"x", taken_ms=5, publisher="somebody", number=77)
    forged.deaths.add(queue="q", count=9)
    source = RecordingPublisher(queues.hub)
    source.send([forged])
    await source.outcomes(1)
    (delivery,) = await queues.browse("q")
    stored = delivery.message
    assert (stored.publisher, stored.number, len(stored.deaths)) == ("", 0, 0)
    assert stored.taken_ms > 5


async def test_concurrent_publishers_share_group_commits(queues):
    await queues.open(queue("q"))
    sources = [RecordingPublisher(queues.hub, f"p{number}") for number in range(50)]
    before = queues.hub.snapshot().index_syncs
    for source in sources:
        for _ in range(4):
            source.send([message("q", source.session._name.encode())])
    for source in sources:
        assert await source.outcomes(4) == [CONFIRMED] * 4
    assert queues.hub.snapshot().index_syncs - before < 20
    assert queues.status("q").ready == 200


async def test_fsync_mode_controls_whether_the_index_is_synced(queues):
    for fsync in ({"mode": "none"}, {"mode": "interval", "interval": "10ms"}):
        queues.store = StoreSpec.model_validate({"fsync": fsync})
        await queues.open(queue("q"))
        assert await queues.publish("q", b"x") == [CONFIRMED]
        if fsync["mode"] == "interval":
            await queues.until(lambda: queues.hub.snapshot().index_syncs > 0)
        else:
            assert queues.hub.snapshot().index_syncs == 0
        await queues.close()
    queues.store = StoreSpec()
    await queues.open(queue("q"))
    assert await queues.contents("q") == [b"x", b"x"]
    assert REFUSED not in await queues.publish("q", b"x")
