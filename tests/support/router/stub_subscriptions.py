"""Subscribes to a Router through the generated gRPC stub."""

from forebay.pb.router.v1 import router_pb2 as pb


async def subscribe(stub, **start):
    stream = stub.Subscribe()
    await stream.write(pb.SubscribeRequest(start=pb.Subscription(**start)))
    assert (await stream.read()).address
    return stream


async def read(stream, count):
    deliveries = []
    while len(deliveries) < count:
        deliveries += (await stream.read()).deliveries
    return deliveries


async def ack(stream, *deliveries, **values):
    await stream.write(pb.SubscribeRequest(acks=[pb.Ack(id=each.id, **values) for each in deliveries]))
