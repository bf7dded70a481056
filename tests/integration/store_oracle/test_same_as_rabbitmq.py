"""Behavior that RabbitMQ users rely on, tested against both RabbitMQ and a store."""

import pytest

from integration.store_oracle.brokers import Broker, QueueOptions
from support.common.eventually import eventually

pytestmark = pytest.mark.slow

MAIN, DEAD = "main", "dead"


async def publish(broker: Broker, queue: str, bodies: str) -> list[bool]:
    """Publish a message for each character."""
    return [await broker.publish(queue, body) for body in bodies]


async def bodies(broker: Broker, queue: str, count: int) -> str:
    """Receive `count` messages and return their concatenated bodies."""
    return "".join(taken.body for taken in await broker.take(queue, count))


async def until_ready(broker: Broker, queue: str, count: int) -> None:
    async def reached() -> bool:
        return await broker.ready(queue) == count

    await eventually(reached)


async def test_requeued_messages_return_to_their_original_positions(broker):
    await broker.declare({MAIN: QueueOptions()})
    await publish(broker, MAIN, "012345")
    zero, one, two, three = await broker.take(MAIN, 4)
    await broker.requeue(MAIN, two)
    await broker.requeue(MAIN, zero)
    await broker.ack(MAIN, one)
    await broker.requeue(MAIN, three)
    taken = [(message.body, message.redelivered) for message in await broker.take(MAIN, 5)]
    assert taken == [("0", True), ("2", True), ("3", True), ("4", False), ("5", False)]


async def test_death_history_counts_each_reject_and_retry_cycle(broker):
    await broker.declare({MAIN: QueueOptions(dead_letter=DEAD), DEAD: QueueOptions(dead_letter=MAIN, ttl_ms=50)})
    await broker.publish(MAIN, "again")
    for _ in range(5):
        await broker.reject(MAIN, (await broker.take(MAIN, 1))[0])
    (taken,) = await broker.take(MAIN, 1)
    assert taken.body == "again"
    assert taken.deaths == ((DEAD, "expired", 5), (MAIN, "rejected", 5))


async def test_dead_letter_cycle_of_only_expiries_takes_the_message_out_of_both_queues(broker):
    # It stays in the second queue long enough for a poll to see it there.
    await broker.declare(
        {MAIN: QueueOptions(dead_letter=DEAD, ttl_ms=50), DEAD: QueueOptions(dead_letter=MAIN, ttl_ms=3000)}
    )
    await broker.publish(MAIN, "round")
    await until_ready(broker, DEAD, 1)
    await until_ready(broker, DEAD, 0)
    await until_ready(broker, MAIN, 0)


async def test_rejected_messages_are_dead_lettered_in_order(broker):
    await broker.declare({MAIN: QueueOptions(dead_letter=DEAD), DEAD: QueueOptions()})
    await publish(broker, MAIN, "abc")
    for taken in await broker.take(MAIN, 3):
        await broker.reject(MAIN, taken)
    taken = await broker.take(DEAD, 3)
    assert [message.body for message in taken] == ["a", "b", "c"]
    assert [message.deaths for message in taken] == [((MAIN, "rejected", 1),)] * 3
    assert not any(message.redelivered for message in taken)


async def test_rejected_message_is_discarded_without_a_dead_letter_queue(broker):
    await broker.declare({MAIN: QueueOptions()})
    await publish(broker, MAIN, "ab")
    (taken,) = await broker.take(MAIN, 1)
    await broker.reject(MAIN, taken)
    assert await bodies(broker, MAIN, 1) == "b"
    assert await broker.ready(MAIN) == 0


async def test_full_queue_dead_letters_its_oldest_messages(broker):
    await broker.declare({MAIN: QueueOptions(max_length=2, dead_letter=DEAD), DEAD: QueueOptions()})
    assert await publish(broker, MAIN, "abcd") == [True] * 4
    dropped = await broker.take(DEAD, 2)
    assert [(message.body, message.deaths) for message in dropped] == [
        ("a", ((MAIN, "maxlen", 1),)),
        ("b", ((MAIN, "maxlen", 1),)),
    ]
    assert await bodies(broker, MAIN, 2) == "cd"


async def test_message_requeued_into_a_full_queue_is_dropped_first(broker):
    await broker.declare({MAIN: QueueOptions(max_length=2)})
    await publish(broker, MAIN, "a")
    (taken,) = await broker.take(MAIN, 1)
    await publish(broker, MAIN, "bc")
    await broker.requeue(MAIN, taken)
    await until_ready(broker, MAIN, 2)
    assert await bodies(broker, MAIN, 2) == "bc"


async def test_reject_publish_limit_ignores_unacknowledged_messages(broker):
    await broker.declare({MAIN: QueueOptions(max_length=2, overflow="reject-publish")})
    assert await publish(broker, MAIN, "ab") == [True, True]
    (taken,) = await broker.take(MAIN, 1)
    assert await publish(broker, MAIN, "cd") == [True, False]
    await broker.requeue(MAIN, taken)
    assert await bodies(broker, MAIN, 3) == "abc"


async def test_shorter_of_queue_ttl_and_message_ttl_applies(broker):
    await broker.declare({MAIN: QueueOptions(dead_letter=DEAD, ttl_ms=600_000), DEAD: QueueOptions()})
    await broker.publish(MAIN, "short", ttl_ms=1)
    await broker.publish(MAIN, "long")
    (expired,) = await broker.take(DEAD, 1)
    assert (expired.body, expired.deaths) == ("short", ((MAIN, "expired", 1),))
    assert await bodies(broker, MAIN, 1) == "long"


async def test_dead_lettering_removes_the_message_ttl(broker):
    await broker.declare(
        {MAIN: QueueOptions(dead_letter=DEAD), DEAD: QueueOptions(dead_letter="last"), "last": QueueOptions()}
    )
    await broker.publish(MAIN, "a", ttl_ms=1)
    await until_ready(broker, DEAD, 1)
    await broker.publish(DEAD, "b", ttl_ms=1)
    (taken,) = await broker.take(DEAD, 1)
    await broker.ack(DEAD, taken)
    assert taken.body == "a"
    # Only the second message still has a TTL, so only it is dead-lettered.
    assert await bodies(broker, "last", 1) == "b"


async def test_messages_are_delivered_by_priority_then_by_age(broker):
    await broker.declare({MAIN: QueueOptions(max_priority=3)})
    for body, priority in (("a", 0), ("b", 2), ("c", 9), ("d", 2), ("e", 3)):
        await broker.publish(MAIN, body, priority=priority)
    assert await bodies(broker, MAIN, 5) == "cebda"


async def test_unacknowledged_messages_are_not_counted_as_ready(broker):
    await broker.declare({MAIN: QueueOptions()})
    await publish(broker, MAIN, "abc")
    await until_ready(broker, MAIN, 3)
    taken = await broker.take(MAIN, 2)
    await until_ready(broker, MAIN, 1)
    await broker.requeue(MAIN, taken[1])
    await until_ready(broker, MAIN, 2)
    await broker.ack(MAIN, taken[0])
    assert await bodies(broker, MAIN, 2) == "bc"
