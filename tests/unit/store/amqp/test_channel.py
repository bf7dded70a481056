"""Publishing, consuming, transactions and errors on an AMQP channel."""

from itertools import chain

import pytest
from pika.spec import Basic, Channel, Confirm, Exchange, Queue, Tx

from support.store.amqp_peer import encode_method, publish_frames


async def test_confirmed_message_survives_a_power_loss(core, peer):
    peer.publish(b"before confirms")
    await peer.call(Confirm.Select())
    peer.publish(b"confirmed")
    reply = await peer.receive()
    assert (reply.NAME, reply.delivery_tag) == ("Basic.Ack", 1)
    await core.restart(clean=False)
    assert await core.contents("orders") == [b"before confirms", b"confirmed"]


@pytest.mark.quick("True-1")
@pytest.mark.parametrize("earlier", [1, 3])
@pytest.mark.parametrize("transient", [False, True])
async def test_message_in_flight_at_confirm_select_does_not_confirm_a_later_one(core, peer, earlier, transient):
    await core.declare("full", {"x-max-length": 0, "x-overflow": "reject-publish"})
    before = publish_frames(b"before confirms", delivery_mode=1 if transient else 2) * earlier
    peer.write(*before, encode_method(Confirm.Select()), *publish_frames(b"refused", "full"))
    assert [await peer.receive() for _ in range(2)] == [Confirm.SelectOk(), Basic.Nack(1, requeue=False)]


async def test_refused_message_gets_a_nack(core, peer):
    await core.declare("small", {"x-max-length": 1, "x-overflow": "reject-publish"})
    await peer.call(Confirm.Select())
    peer.write(*publish_frames(b"x", "small") * 2)
    assert [await peer.receive() for _ in range(2)] == [Basic.Ack(1), Basic.Nack(2, requeue=False)]


@pytest.mark.slow
async def test_each_unrouted_mandatory_message_returns_before_its_confirm(peer):
    await peer.call(Confirm.Select())
    peer.write(*publish_frames(b"x", "nowhere", mandatory=True, message_id="7") * 2)
    for _ in range(2):
        returned = await peer.receive()
        assert (returned.reply_code, returned.body, returned.properties.message_id) == (312, b"x", "7")
    assert isinstance(await peer.receive(), Basic.Ack)


@pytest.mark.quick("7", "10000")
@pytest.mark.parametrize("size", [1, 7, 50, 10_000])
async def test_messages_do_not_depend_on_how_the_input_is_split(peer, size):
    bodies = [b"one", b"two", b"", b"", b"several frames", b"six", b"four"]
    data = b"".join(chain.from_iterable(publish_frames(body, step=5) for body in bodies))
    for at in range(0, len(data), size):
        peer.write(data[at : at + size])
    assert await peer.bodies() == bodies


async def test_frames_of_two_channels_may_alternate(peer):
    await peer.call(Channel.Open(), 2)
    pairs = zip(publish_frames(b"one", type="1"), publish_frames(b"two", channel=2, type="2"), strict=True)
    peer.write(*chain.from_iterable(pairs))
    assert [(each.body, each.properties.type) for each in await peer.drain()] == [(b"one", "1"), (b"two", "2")]


@pytest.mark.slow
async def test_priority_and_expiration_apply(core, peer):
    await core.declare("ranked", {"x-max-priority": 200})
    peer.publish(b"low", "ranked", priority=1, expiration="3600000")
    peer.publish(b"expired", "ranked", expiration="0")
    peer.publish(b"high", "ranked", priority=200)
    assert await peer.bodies("ranked") == [b"high", b"low"]


async def test_route_follows_changes_of_bindings_and_exchanges(peer):
    await peer.call(Exchange.Declare(0, "events"))
    peer.publish(b"unbound", "key", "events")
    await peer.call(Queue.Bind(0, "orders", "events", "key"))
    peer.publish(b"bound", "key", "events")
    await peer.call(Exchange.Delete(0, "events"))
    assert await peer.bodies() == [b"bound"]
    peer.publish(b"deleted", "key", "events")
    assert (await peer.receive()).reply_code == 404


async def test_headers_exchange_routes_each_message_by_itself(peer):
    await peer.call(Queue.Bind(0, "orders", "amq.match", "", arguments={"size": 1}))
    for size in (1, 2, 1):
        peer.publish(b"%d" % size, "", "amq.match", headers={"size": size})
    assert await peer.bodies() == [b"1", b"1"]


async def test_blind_copy_is_routed_and_hidden(core, peer):
    await core.declare("audit")
    peer.publish(b"x", headers={"BCC": ["audit"], "CC": ["orders"]})
    for queue in ("orders", "audit"):
        assert [each.properties.headers for each in await peer.drain(queue)] == [{"CC": ["orders"]}]


async def test_first_delayed_message_creates_its_queue(peer):
    await peer.call(Basic.Consume(0, "orders", "worker"))
    peer.write(*publish_frames(b"late", headers={"x-forebay-delay": 1}) * 2)
    assert [(await peer.receive()).body for _ in range(2)] == [b"late"] * 2


async def test_direct_reply_reaches_the_current_consumer(peer):
    for tag in ("first", "second"):
        await peer.call(Basic.Consume(0, "amq.rabbitmq.reply-to", tag, no_ack=True))
        peer.publish(b"question", reply_to="amq.rabbitmq.reply-to")
        (request,) = await peer.drain()
        peer.publish(b"answer", request.properties.reply_to, mandatory=True)
        assert (await peer.receive()).consumer_tag == tag
        await peer.call(Basic.Cancel(tag))


@pytest.mark.quick("options4-406", "options5-406")
@pytest.mark.parametrize(
    ("options", "code"),
    [
        ({"exchange": "secret"}, 403),
        ({"exchange": "missing"}, 404),
        ({"user_id": "other"}, 406),
        ({"expiration": "soon"}, 406),
        ({"headers": {"CC": "text"}}, 406),
        ({"reply_to": "amq.rabbitmq.reply-to"}, 406),
    ],
)
async def test_invalid_publish_closes_only_its_channel(peer, options, code):
    peer.write(*publish_frames(b"before"), *publish_frames(b"invalid", **options), *publish_frames(b"after"))
    reply = await peer.receive()
    assert (reply.NAME, reply.reply_code, reply.class_id, reply.method_id) == ("Channel.Close", code, 60, 40)
    peer.send(Channel.CloseOk())
    await peer.call(Channel.Open())
    assert await peer.bodies() == [b"before"]


async def test_body_without_a_header_closes_the_connection(peer):
    method, _, body = publish_frames(b"x")
    peer.write(method, body)
    reply = await peer.receive()
    assert (reply.NAME, reply.reply_code) == ("Connection.Close", 505)


@pytest.mark.parametrize("whole_channel", [False, True])
async def test_prefetch_limits_deliveries_until_they_are_acknowledged(core, peer, whole_channel):
    await core.publish("orders", b"1", b"2", b"3")
    await peer.call(Basic.Qos(0, 2, whole_channel))
    await peer.call(Basic.Consume(0, "orders", "worker"))
    assert [(await peer.receive()).body for _ in range(2)] == [b"1", b"2"]
    assert (await peer.call(Queue.Declare(0, "orders", passive=True))).message_count == 1
    assert (await peer.call(Basic.Ack(2))).body == b"3"


async def test_unknown_tag_requeues_only_what_was_not_acknowledged(core, peer):
    await core.publish("orders", b"1", b"2", b"3")
    for _ in range(3):
        await peer.call(Basic.Get(0, "orders"))
    peer.write(encode_method(Basic.Ack(2, multiple=True)), encode_method(Basic.Ack(1)))
    assert (await peer.receive()).reply_code == 406
    peer.send(Channel.CloseOk())
    await peer.call(Channel.Open())
    assert [(each.body, each.redelivered) for each in await peer.drain()] == [(b"3", True)]


@pytest.mark.parametrize(("end", "expected"), [(Tx.Commit, [b"result"] * 2), (Tx.Rollback, [b"task"])])
async def test_transaction_covers_publishes_and_acknowledgements(core, peer, end, expected):
    await core.publish("orders", b"task")
    await peer.call(Tx.Select())
    await peer.call(Basic.Get(0, "orders"))
    peer.write(*publish_frames(b"result") * 2, encode_method(Basic.Ack(1)))
    assert await peer.bodies() == []
    await peer.call(end())
    await core.restart(clean=False)
    assert await core.contents("orders") == expected
