"""A fake Store that fails a consumer's first calls."""

import asyncio
from contextlib import asynccontextmanager

import grpc

from forebay.common.grpc.status import as_status
from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import server_credentials
from forebay.pb.store.v1 import store_pb2 as pb


class FakeStore:
    """Answers Consume with `errors` in turn, and then with one delivery per request. Blocks publishers."""

    def __init__(self, *errors):
        self.errors = list(errors)
        self.callers = []

    async def consume(self, requests, context):
        self.callers += context.auth_context().get("x509_common_name", [])
        await anext(requests)
        if self.errors:
            await context.abort_with_status(as_status(self.errors.pop(0), "1"))
        yield pb.ConsumeResponse(deliveries=[pb.Delivery(number=1)]).SerializeToString()
        async for _ in requests:
            yield pb.ConsumeResponse(active=True).SerializeToString()

    async def publish(self, requests, context):
        yield pb.PublishResponse(blocked="the disk is full").SerializeToString()
        await asyncio.Event().wait()

    @asynccontextmanager
    async def serving(self, certificates=None):
        handlers = {
            name: grpc.stream_stream_rpc_method_handler(getattr(self, name.lower())) for name in ("Consume", "Publish")
        }
        server = grpc.aio.server(
            handlers=[grpc.method_handlers_generic_handler("forebay.store.v1.StoreService", handlers)]
        )
        if certificates:
            port = server.add_secure_port("127.0.0.1:0", server_credentials(CertificateDirectory(certificates)))
        else:
            port = server.add_insecure_port("127.0.0.1:0")
        await server.start()
        try:
            yield port
        finally:
            await server.stop(None)


async def first_delivery(store):
    async with store.consume("jobs") as jobs:
        return (await jobs.read())[0]
