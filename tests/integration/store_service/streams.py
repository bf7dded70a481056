"""Raw gRPC streams to a store, for requests that the Forebay client never sends."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import grpc

from forebay.common.errors import ServiceError
from forebay.common.grpc.status import from_rpc_error
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime.grpc.server import LARGE_MESSAGE_LIMIT
from support.common.direct import insecure_channel


@asynccontextmanager
async def stub_of(server) -> AsyncIterator[StoreServiceStub]:
    options = [("grpc.max_send_message_length", 2 * LARGE_MESSAGE_LIMIT), ("grpc.use_local_subchannel_pool", 1)]
    async with insecure_channel(server.address, options) as channel:
        yield StoreServiceStub(channel)


@asynccontextmanager
async def raw_publish(server) -> AsyncIterator[grpc.aio.StreamStreamCall]:
    """Open a Publish call that takes raw bytes as requests."""
    async with insecure_channel(server.address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
        method = f"/{pb.DESCRIPTOR.services_by_name['StoreService'].full_name}/Publish"
        yield channel.stream_stream(method, response_deserializer=pb.PublishResponse.FromString)()


def batch(first, *bodies, address="orders.eu", publisher=""):
    messages = [pb.Message(address=address, body=body) for body in bodies]
    return pb.PublishRequest(publisher=publisher, first=first, messages=messages)


def settlement(first, count=1, disposition=pb.DISPOSITION_ACK):
    run = pb.Settlement(first=first, count=count, disposition=disposition)
    return pb.ConsumeRequest(settlements=[run])


def start(queue="orders", credit=100, **more):
    return pb.ConsumeRequest(start=pb.ConsumeStart(queue=queue, credit=credit, **more))


async def confirms_of(call, count) -> list[pb.Confirm]:
    """Read the confirms for `count` messages."""
    found = []
    while sum(confirm.count for confirm in found) < count:
        found += (await call.read()).confirms
    return found


async def deliveries_of(call, count) -> list[pb.Delivery]:
    """Read at least `count` deliveries."""
    found = []
    while len(found) < count:
        response = await call.read()
        assert response is not grpc.aio.EOF, await call.details()
        found += response.deliveries
    return found


async def stream_error(call) -> ServiceError:
    """Return the error that ends a stream, ignoring earlier responses."""
    _, failure = await read_remaining(call)
    assert failure is not None, "it ended well"
    return failure


async def read_remaining(call):
    """Return the remaining responses of a stream and its error, or None if it ended normally."""
    responses = []
    try:
        while (response := await call.read()) is not grpc.aio.EOF:
            responses.append(response)
    except grpc.aio.AioRpcError as error:
        return responses, from_rpc_error(error)
    return responses, None
