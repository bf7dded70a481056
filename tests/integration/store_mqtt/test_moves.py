"""Which subscribers count as the destination of a moved message, and which get it."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb

pytestmark = pytest.mark.slow


async def move(server, address, body):
    async with server.client() as store:
        [confirm] = await store.publish_batch([pb.Message(address=address, body=body)], forwarding=True)
    return confirm.outcome


@pytest.mark.parametrize(
    ("client_id", "pattern", "is_addressee"),
    [
        ("any", "commands/pump/dose", True),
        ("pump", "commands/pump/#", True),
        ("pump", "commands/+/dose", True),
        ("any", "#", False),
        ("any", "commands/#", False),
        ("valve", "commands/+/dose", False),
    ],
)
async def test_only_an_addressee_takes_a_message_that_nothing_stores(server, paho, client_id, pattern, is_addressee):
    client = paho(client_id)
    client.subscribe(pattern)
    outcome = await move(server, "commands.pump.dose", b"5")
    expected = (pb.OUTCOME_CONFIRMED, [b"5"]) if is_addressee else (pb.OUTCOME_UNROUTED, [])
    assert (outcome, [each.payload for each in client.drain()]) == expected


async def test_subscriber_gets_no_message_that_a_queue_refuses(server, paho):
    server.queue("log", maxLength=1, overflow="RejectPublish")
    await server.applied()
    client = paho()
    client.subscribe("log")
    assert [await move(server, "log", body) for body in (b"1", b"2")] == [pb.OUTCOME_CONFIRMED, pb.OUTCOME_REFUSED]
    assert [each.payload for each in client.drain()] == [b"1"]
