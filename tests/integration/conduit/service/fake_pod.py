"""A fake of a ConduitNode's pod, with the calls for durable subscriptions."""

import asyncio

import grpc

from forebay.common.errors import FailedPreconditionError, NotFoundError, PermissionDeniedError
from forebay.common.grpc.status import as_status
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceServicer, add_ConduitServiceServicer_to_server
from support.common.ports import free_port


class FakePod(ConduitServiceServicer):
    """May have the subscription `archive`, whose URI and incarnation are the pod's name."""

    def __init__(self, name):
        self.name = name
        self.address = f"127.0.0.1:{free_port()}"
        self.replicas = 3
        self.has_subscription = self.is_consumed = self.denies_get = self.denies_acknowledge = False
        self.others = []
        """The names of further subscriptions."""
        self.refuses_consumer = ""
        """A reason."""
        self.failure = None
        """The type of an error for every search."""
        self.answers = asyncio.Event()
        self.answers.set()
        self.calls = self.open_calls = self.consumers = 0

    async def start(self):
        self._server = grpc.aio.server()
        add_ConduitServiceServicer_to_server(self, self._server)
        self._server.add_insecure_port(self.address)
        await self._server.start()

    async def stop(self):
        await self._server.stop(0)

    def status(self):
        return pb.SubscriptionStatus(name="archive", uri=self.name, consumed=self.is_consumed)

    async def begin(self):
        self.calls += 1
        self.open_calls += 1
        try:
            await self.answers.wait()
        finally:
            self.open_calls -= 1

    async def refuse(self, context, kind, reason=""):
        error = kind("refused by a fake", reason=reason, facts={"replicas": str(self.replicas)})
        await context.abort_with_status(as_status(error, "1"))

    async def find(self, context):
        await self.begin()
        if self.failure or not self.has_subscription:
            await self.refuse(context, self.failure or NotFoundError)

    async def GetSubscription(self, request, context):  # noqa: N802
        if self.denies_get:
            await self.begin()
            await self.refuse(context, PermissionDeniedError)
        await self.find(context)
        return pb.GetSubscriptionResponse(subscription=self.status())

    async def Acknowledge(self, request, context):  # noqa: N802
        if self.denies_acknowledge:
            await self.refuse(context, PermissionDeniedError)
        await self.find(context)
        if not request.incarnation:
            await self.refuse(context, FailedPreconditionError, "OTHER_INCARNATION")
        return pb.AcknowledgeResponse()

    async def CreateSubscription(self, request, context):  # noqa: N802
        self.has_subscription = True
        return pb.CreateSubscriptionResponse(subscription=self.status())

    async def DeleteSubscription(self, request, context):  # noqa: N802
        await self.find(context)
        self.has_subscription = False
        return pb.DeleteSubscriptionResponse()

    async def ListSubscriptions(self, request, context):  # noqa: N802
        await self.begin()
        found = [self.status()] * self.has_subscription + [pb.SubscriptionStatus(name=each) for each in self.others]
        return pb.ListSubscriptionsResponse(subscriptions=found, replicas=self.replicas)

    async def Consume(self, request, context):  # noqa: N802
        await self.find(context)
        if self.refuses_consumer:
            await self.refuse(context, FailedPreconditionError, self.refuses_consumer)
        yield pb.ConsumeResponse(incarnation=self.name)
        yield pb.ConsumeResponse(incarnation=self.name, deliveries=[pb.Delivery(position=1, samples=[b"sample"])])
        self.consumers += 1
        try:
            await asyncio.Event().wait()
        finally:
            self.consumers -= 1
