"""What becomes of delivered messages, for each way in which a client settles them or fails to."""

import pytest
from pika.spec import Basic, Channel, Tx

from support.common.fake_clock import settle
from support.store.amqp_peer import encode_method

ARGUMENTS = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders"}
SETTLEMENTS = [
    pytest.param(Basic.Ack(2), b"13", b"", id="ack"),
    pytest.param(Basic.Ack(2, multiple=True), b"3", b"", id="ack multiple"),
    pytest.param(Basic.Ack(0, multiple=True), b"", b"", id="ack all"),
    pytest.param(Basic.Ack(0), b"123", b"", id="ack without a tag"),
    pytest.param(Basic.Ack(4, multiple=True), b"123", b"", id="ack beyond the last tag"),
    pytest.param(Basic.Nack(2, multiple=True, requeue=True), b"123", b"", id="nack with requeue"),
    pytest.param(Basic.Nack(2, multiple=True, requeue=False), b"3", b"12", id="nack"),
    pytest.param(Basic.Reject(2, requeue=True), b"123", b"", id="reject with requeue"),
    pytest.param(Basic.Reject(2, requeue=False), b"13", b"2", id="reject"),
    pytest.param(Basic.RecoverAsync(requeue=True), b"123", b"", id="recover"),
]
"""A method, the messages that it leaves in the queue, and those that it dead-letters."""


@pytest.fixture(autouse=True)
async def three_deliveries(core, peer):
    await core.declare("tasks", ARGUMENTS)
    await core.publish("tasks", b"1", b"2", b"3", exchange="")
    for _ in range(3):
        await peer.call(Basic.Get(0, "tasks"))


async def outcome(core, peer):
    """End the connection, and return the messages in the queue and the dead letters."""
    peer.transport.close()
    await settle()
    await core.until(lambda: not core.hub.queue("tasks").status().dead_letters_pending)
    await core.hub.flush()
    return b"".join(await core.contents("tasks")), b"".join(await core.contents("orders"))


@pytest.mark.quick("nack with requeue", "nack")
@pytest.mark.parametrize(("method", "kept", "dead"), SETTLEMENTS)
async def test_settlement_affects_exactly_the_deliveries_that_it_names(core, peer, method, kept, dead):
    peer.send(method)
    await peer.call(Basic.Qos())
    assert await outcome(core, peer) == (kept, dead)


async def test_acknowledgements_in_one_read_spare_the_delivery_between_them(core, peer):
    peer.write(encode_method(Basic.Ack(1)), encode_method(Basic.Ack(3)))
    await peer.call(Basic.Qos())
    assert await outcome(core, peer) == (b"2", b"")


@pytest.mark.quick("lost connection")
@pytest.mark.parametrize("end", ["rollback", "closed channel", "lost connection", "refused publish"])
async def test_transaction_that_is_not_committed_settles_nothing(core, peer, end):
    await peer.call(Tx.Select())
    peer.send(Basic.Ack(1))
    peer.send(Basic.Reject(2, requeue=False))
    if end == "rollback":
        await peer.call(Tx.Rollback())
        await peer.call(Tx.Commit())
    elif end == "closed channel":
        await peer.call(Channel.Close(200, "", 0, 0))
    elif end == "refused publish":
        await core.declare("full", {"x-max-length": 0, "x-overflow": "reject-publish"})
        peer.publish(b"result", "full")
        assert (await peer.call(Tx.Commit())).reply_code == 406
    assert await outcome(core, peer) == (b"123", b"")
