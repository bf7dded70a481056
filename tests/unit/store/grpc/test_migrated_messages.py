"""Messages that an administrator moves from another broker."""

import json
from unittest.mock import Mock

import pytest

from forebay.common.errors import InvalidArgumentError, PermissionDeniedError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.copy_keys import copies_of
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.amqp_codec import fields
from forebay.store.amqp_codec.properties import Properties, for_delivery
from forebay.store.broker.session import Session
from forebay.store.grpc.publish_checks import CheckedBatches
from forebay.store.queueing.publishing.messages import read_batch
from support.store.calls import once
from support.store.socketless import SocketlessStore

QUEUE = "shop::work"
DEATH = {"count": 2, "reason": "rejected", "queue": "work", "time": fields.Timestamp(9), "exchange": "jobs"}
DEATH["routing-keys"] = ["mail"]

CLASSIC = {"x-queue-type": "classic"}


def message(headers=None, exchange="shop::gone", **texts):
    properties = Properties({name: fields.short_string(text) for name, text in texts.items()})
    if headers:
        properties["headers"] = fields.table(headers)
    return pb.Message(exchange=exchange, address="mail", body=b"job", amqp_properties=properties.encode())


async def checked(*messages, principal=UNRESTRICTED):
    async def batches():
        migration = pb.Migration(queue=QUEUE, messages=messages)
        yield read_batch(pb.PublishRequest(migration=migration).SerializeToString())

    fake_broker = Mock(**{"queues.by_name": {}})
    fake_broker.queue.return_value.spec.dead_letter_target = "shop::retry", None
    [batch] = [each async for each in CheckedBatches(batches(), Session(fake_broker, principal))]
    return batch.messages


async def stored(original):
    return pb.Message.FromString((await checked(original)).contents[0])


async def test_a_transient_message_of_another_user_is_stored_durably_and_only_in_its_queue():
    original = message({"CC": ["copy"], "x-forebay-delay": 5}, user_id="clerk")
    batch = await checked(original)
    found = pb.Message.FromString(batch.contents[0])
    assert (batch.targets, batch.read[0].transient, found.transient, found.delay_ms) == ([(QUEUE,)], False, False, 0)
    assert (found.exchange, found.amqp_properties) == (original.exchange, original.amqp_properties)
    assert copies_of(found) == ["copy"]


@pytest.mark.parametrize(("may_administer", "may_write"), [(False, True), (True, False)])
async def test_migration_requires_an_administrator_with_write_access(may_administer, may_write):
    fake_user = Mock(**{"may_administer.return_value": may_administer, "may.return_value": may_write})
    with pytest.raises(PermissionDeniedError):
        await checked(message(), principal=fake_user)


async def test_a_history_is_delivered_as_it_was_beside_a_new_ttl():
    expired = DEATH | {"reason": "expired", "queue": "later", "original-expiration": "5"}
    headers = {"x-death": [DEATH, expired], "x-first-death-queue": "work", "x-first-death-reason": "rejected"}
    found = await stored(message(headers, expiration="70"))
    assert [(each.queue, each.count) for each in found.deaths] == [(QUEUE, 2), ("shop::later", 2)]
    delivered = Properties.decode(for_delivery(found, 0, 10_000))
    assert (headers.items() <= delivered.headers().items(), delivered.text("expiration")) == (True, "70")


@pytest.mark.parametrize("value", [1, "text", [1], [{}], [DEATH | {"count": -1}], [DEATH | {"reason": "other"}]])
async def test_an_applications_own_x_death_stays_a_header(value):
    original = message({"x-death": value})
    found = await stored(original)
    assert (list(found.deaths), found.amqp_properties) == ([], original.amqp_properties)


@pytest.mark.parametrize(("exchange", "is_history"), [("shop::retry", True), ("shop::", False)])
async def test_a_history_that_an_application_has_republished_cannot_pass_for_a_cycle(exchange, is_history):
    found = await stored(message({"x-death": [DEATH | {"reason": "expired"}]}, exchange))
    assert (bool(found.deaths), "x-death" in found.headers) == (is_history, not is_history)


async def test_an_invalid_message_fails_no_other():
    truncated = pb.Message(exchange="shop::", amqp_properties=b"\x80\0")
    batch = await checked(message(exchange="other::jobs"), message(), truncated, message(expiration="soon"))
    assert batch.faults.keys() == {0, 2, 3}


async def test_ordinary_messages_beside_a_migration_are_refused():
    async def batches():
        yield read_batch(pb.PublishRequest(migration={"queue": QUEUE}, messages=[{}]).SerializeToString())

    with pytest.raises(InvalidArgumentError, match="migration"):
        await anext(CheckedBatches(batches(), Session(Mock(), UNRESTRICTED)))


async def test_a_moved_message_becomes_due_before_its_idle_queue_expires(tmp_path):
    delay = {"x-message-ttl": 4000, "x-expires": 5000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "due"}
    async with SocketlessStore(tmp_path).running() as store:
        for name, arguments in {"due": {}, "later": delay}.items():
            await store.call(
                "DeclareQueue", queue=pb.QueueDeclaration(name=name, durable=True, arguments=json.dumps(arguments))
            )
        await store.clock.run(3)
        request = pb.PublishRequest(migration=pb.Migration(queue="later", messages=[message(exchange="")]))
        async for _ in store.handle("Publish", once(read_batch(request.SerializeToString()))):
            pass
        for _ in range(9):
            await store.clock.run(0.5)
            await store.flush()
        assert await store.bodies("due") == [b"job"]


@pytest.mark.parametrize("limit", [{"x-max-length": 2}, {"x-max-length-bytes": 7}])
async def test_a_queue_that_drops_its_oldest_messages_refuses_moved_ones_instead(tmp_path, limit):
    async with SocketlessStore(tmp_path).running() as store:
        await store.call(
            "DeclareQueue", queue=pb.QueueDeclaration(name="ring", durable=True, arguments=json.dumps(CLASSIC | limit))
        )
        moved = [pb.Message(exchange="", body=body) for body in (b"one", b"two", b"six")]
        request = pb.PublishRequest(migration=pb.Migration(queue="ring", messages=moved))
        async for _ in store.handle("Publish", once(read_batch(request.SerializeToString()))):
            pass
        assert await store.bodies("ring") == [b"one", b"two"]


@pytest.mark.slow
@pytest.mark.parametrize("header_sizes", [(900, 900, 900, 0, 0, 0), (0, 0, 0, 900, 900, 900), (0, 900, 0, 900, 0, 900)])
async def test_a_size_limit_takes_exactly_the_moved_bodies_that_fit_whatever_their_headers(tmp_path, header_sizes):
    async with SocketlessStore(tmp_path).running() as store:
        arguments = json.dumps(CLASSIC | {"x-max-length-bytes": 3 * len(b"job")})
        await store.call("DeclareQueue", queue=pb.QueueDeclaration(name="ring", durable=True, arguments=arguments))
        moved = [message({"note": "x" * size}, exchange="") for size in header_sizes]
        for batch in (moved, moved[3:], moved[3:]):
            request = pb.PublishRequest(migration=pb.Migration(queue="ring", messages=batch))
            async for _ in store.handle("Publish", once(read_batch(request.SerializeToString()))):
                pass
        status = (await store.call("GetQueue", queue="ring")).status
        assert (status.ready, status.counters.dropped) == (3, 0)


async def test_moved_messages_fill_a_size_limit_by_their_bodies_and_none_is_dropped(tmp_path):
    arguments = json.dumps(CLASSIC | {"x-max-length-bytes": 3 * len(b"job")})
    async with SocketlessStore(tmp_path).running() as store:
        await store.call("DeclareQueue", queue=pb.QueueDeclaration(name="work", durable=True, arguments=arguments))
        for padding in 0, 200, 500:
            migration = pb.Migration(queue="work", messages=[message({"note": "x" * padding}, exchange="")])
            request = pb.PublishRequest(migration=migration)
            async for _ in store.handle("Publish", once(read_batch(request.SerializeToString()))):
                pass
        assert await store.bodies("work") == [b"job"] * 3
