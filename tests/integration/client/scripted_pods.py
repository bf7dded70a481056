"""Fakes of the pods of a mirrored Store, which describe the primary and report its replacement."""

import asyncio

import grpc

from forebay.common.errors import UnavailableError
from forebay.common.grpc.status import as_status
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.referrals import (
    ABOUT_POD,
    ACCEPTS,
    ADDRESS,
    EPOCH,
    ITSELF,
    MIRROR,
    MIRRORS,
    NO_PRIMARY,
    NOT_PRIMARY,
    POD,
    REPLACED,
    ROLE,
    WATCH,
    WATCHES,
    for_any_caller,
)
from integration.client.scripted_store import ScriptedStore


class ScriptedPod(ScriptedStore):
    """A fake primary, or with `primary` a fake mirror, which sends its clients there."""

    def __init__(self, name, primary=None):
        super().__init__()
        self.identity = f"{name}/caller"
        self.primary = primary
        self.epoch = 1
        self.address = ""
        self.mirrors = []
        self.watches = []
        """The metadata of each open watch."""
        self.has_succeeded = asyncio.Event()
        self.calls = []
        """The names of its unary calls."""
        self.closed_watches = 0
        self.electing_calls = 0
        """The number of unary calls that it refuses before it serves as the primary."""
        self.cuts_next_stream = False
        """Whether the next Publish stream ends after its first message, as at a proxy's size limit."""

    def freeze(self):
        """Leave messages and unary calls without an answer, as a lost node does."""
        self.open.clear()
        self.answers.clear()

    def succeed_primary(self):
        self.primary = None
        self.epoch += 1
        self.has_succeeded.set()

    def other_services(self):
        _, service, method = WATCH.split("/")
        handlers = {method: grpc.unary_stream_rpc_method_handler(self.watch)}
        return [grpc.method_handlers_generic_handler(service, handlers)]

    async def watch(self, _request, context):
        metadata = dict(context.invocation_metadata())
        is_itself = metadata[ABOUT_POD] in (self.identity, for_any_caller(self.identity))
        await context.send_initial_metadata(((ABOUT_POD, ITSELF if is_itself else MIRROR),))
        self.watches.append(metadata)
        try:
            await (asyncio.Event() if is_itself else self.has_succeeded).wait()
            yield REPLACED
        finally:
            self.watches.remove(metadata)
            self.closed_watches += 1

    def description(self, context):
        if WATCHES not in dict(context.invocation_metadata()):
            return ()
        mirrors = " ".join(each.address for each in self.mirrors)
        return (ABOUT_POD, self.identity), (EPOCH, str(self.epoch)), (MIRRORS, mirrors), (ROLE, ITSELF)

    async def redirect(self, context, facts):
        error = UnavailableError("ask the primary", reason=NOT_PRIMARY, facts={ADDRESS: self.primary.address, **facts})
        await context.abort_with_status(as_status(error, "1"))

    async def begin_stream(self, context):
        if self.primary and ACCEPTS in dict(context.invocation_metadata()):
            await self.redirect(context, {POD: self.primary.identity})
        await context.send_initial_metadata(self.description(context))

    async def with_opening(self, requests):
        """Add a first request without messages, which the single request of `publish_batch` lacks."""
        first = await anext(aiter(requests))
        first.messages.extend(pb.Message(body=b"job") for _ in first.migration.messages)
        if first.messages:
            self.calls.append("Publish")
            yield pb.PublishRequest()
            first.first = len(self.stored) + 1
        yield first
        async for request in requests:
            yield request

    async def Publish(self, requests, context):  # noqa: N802
        await self.begin_stream(context)
        if self.cuts_next_stream:
            self.cuts_next_stream = False
            yield pb.PublishResponse()
            await anext(request async for request in requests if request.messages)
            await context.abort(grpc.StatusCode.INTERNAL, "the stream was reset")
        async for response in super().Publish(self.with_opening(requests), context):
            yield response

    async def Consume(self, requests, context):  # noqa: N802
        await self.begin_stream(context)
        async for response in super().Consume(requests, context):
            yield response

    async def answer(self, name, response, context):
        if self.primary:
            await self.redirect(context, {})
        if self.electing_calls:
            self.electing_calls -= 1
            await context.abort_with_status(as_status(UnavailableError("one is being elected", reason=NO_PRIMARY), "1"))
        self.calls.append(name)
        await self.answers.wait()
        context.set_trailing_metadata(self.description(context))
        return response

    async def Get(self, request, context):  # noqa: N802
        return await self.answer("Get", pb.GetResponse(), context)

    async def ListQueues(self, request, context):  # noqa: N802
        return await self.answer("ListQueues", pb.ListQueuesResponse(), context)

    async def DeclareQueue(self, request, context):  # noqa: N802
        notice = "x-unknown is ignored" if request.queue.name == "odd" else ""
        return await self.answer("DeclareQueue", pb.DeclareQueueResponse(notice=notice), context)

    async def DeclareExchange(self, request, context):  # noqa: N802
        return await self.answer("DeclareExchange", pb.DeclareExchangeResponse(), context)

    async def Bind(self, request, context):  # noqa: N802
        return await self.answer("Bind", pb.BindResponse(), context)

    async def ReadRange(self, request, context):  # noqa: N802
        return await self.answer("ReadRange", pb.ReadRangeResponse(), context)

    async def CommitPositions(self, request, context):  # noqa: N802
        return await self.answer("CommitPositions", pb.CommitPositionsResponse(), context)
