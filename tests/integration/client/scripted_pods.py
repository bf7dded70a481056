"""Fakes of the pods of a mirrored Store, which describe the primary and report its replacement."""

import asyncio

import grpc

from forebay.protocols.referrals import (
    ABOUT_POD,
    ACCEPTS,
    ADDRESS,
    EPOCH,
    ITSELF,
    MIRROR,
    MIRRORS,
    NOT_PRIMARY,
    POD,
    REPLACED,
    ROLE,
    WATCH,
    WATCHES,
)
from forebay.runtime import UnavailableError
from forebay.runtime.grpc.interceptor import as_status
from integration.client.scripted_store import ScriptedStore


class ScriptedPod(ScriptedStore):
    """A fake primary, or with `primary` a fake mirror, which refers streams to it."""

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
        is_itself = self.identity.startswith(metadata[ABOUT_POD])
        await context.send_initial_metadata(((ABOUT_POD, ITSELF if is_itself else MIRROR),))
        self.watches.append(metadata)
        try:
            await (asyncio.Event() if is_itself else self.has_succeeded).wait()
            yield REPLACED
        finally:
            self.watches.remove(metadata)

    def description(self, context):
        if WATCHES not in dict(context.invocation_metadata()):
            return ()
        mirrors = " ".join(each.address for each in self.mirrors)
        return (ABOUT_POD, self.identity), (EPOCH, str(self.epoch)), (MIRRORS, mirrors), (ROLE, ITSELF)

    async def begin_stream(self, context):
        if self.primary and ACCEPTS in dict(context.invocation_metadata()):
            facts = {ADDRESS: self.primary.address, POD: self.primary.identity}
            error = UnavailableError("ask the primary", reason=NOT_PRIMARY, facts=facts)
            await context.abort_with_status(as_status(error, "1"))
        await context.send_initial_metadata(self.description(context))

    async def Publish(self, requests, context):  # noqa: N802
        await self.begin_stream(context)
        async for response in super().Publish(requests, context):
            yield response

    async def Consume(self, requests, context):  # noqa: N802
        await self.begin_stream(context)
        async for response in super().Consume(requests, context):
            yield response
