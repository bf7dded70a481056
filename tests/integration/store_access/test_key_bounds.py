"""What a consumer has earned belongs to its connection, and not to its certificate."""

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.store.queueing.delivery.key_share import FIRST_BOUND
from integration.store_access.clients import secure

PREFETCH = 10


async def consume_one_batch(stub):
    """Acknowledge the second delivery, which ends the consumer's bound, and return the size of the first batch."""
    stream = stub.Consume()
    await stream.write(pb.ConsumeRequest(start={"queue": "jobs", "prefetch": PREFETCH, "auto_credit": True}))
    while not (deliveries := (await stream.read()).deliveries):
        pass
    settlement = pb.Settlement(first=2, count=1, disposition=pb.DISPOSITION_ACK)
    await stream.write(pb.ConsumeRequest(settlements=[settlement], last_seen=0))
    while await stream.read():
        pass
    return len(deliveries)


async def test_pods_with_one_certificate_do_not_inherit_bounds_from_each_other(server, authority):
    secure(server, authority)
    server.queue("jobs", orderingKey="header:key")
    await server.start()
    async with server.open_channel() as first, server.open_channel() as second:
        stubs = StoreServiceStub(first), StoreServiceStub(second)
        messages = [pb.Message(address="jobs", headers={"key": str(key)}) for key in range(2 * PREFETCH)]
        await stubs[0].Send(pb.SendRequest(messages=messages))
        sizes = [await consume_one_batch(stubs[at]) for at in (0, 1, 0)]
    assert sizes == [FIRST_BOUND, FIRST_BOUND, PREFETCH]
