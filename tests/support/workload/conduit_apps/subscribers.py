"""The subscribing programs. Each records what its handler saw, and the counts that it was shown."""

import asyncio
import time
from collections.abc import Coroutine, Sequence
from contextlib import AsyncExitStack, suppress
from functools import partial
from itertools import chain, repeat

from grpc.aio import AioRpcError

from forebay.client import ResourceExhaustedError
from forebay.client.conduitservice.subscription import CLOSE_SECONDS
from forebay.common.grpc.cancellation import failed
from forebay.common.grpc.status import from_rpc_error
from forebay.conduit.streams.subscriber_queue import STALL_SECONDS
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.unmatched import UNREAD
from support.conduit.calls import attached
from support.workload.base import number_of
from support.workload.conduit_apps.ledger import Inbox
from support.workload.conduit_apps.plan import Flow, Reader, Visit
from support.workload.conduit_apps.site import Site


class Subscriber:
    def __init__(self, site: Site, flow: Flow, reader: Reader, inbox: Inbox, pattern: str) -> None:
        """`pattern` matches only the flow's URI, and tells this program from another in the node's log."""
        self.site = site
        self.flow = flow
        self.reader = reader
        self.inbox = inbox
        self.pattern = pattern
        self.server = site.nodes[reader.node]
        self.subscribed = asyncio.Event()
        self.dismissed = asyncio.Event()
        self._visit_start = 0
        """The number of samples that were handled before the current visit."""

    async def visit(self, visit: Visit) -> None:
        raise NotImplementedError

    async def run(self) -> None:
        """Subscribe again and again, until it is dismissed."""
        for index, visit in enumerate(chain(self.reader.visits, repeat(Visit()))):
            self._visit_start = len(self.inbox.handled)
            await self.site.retry(partial(self.visit, visit))
            self.read_log()
            if not index:
                self._assert_continuous()
            if self.dismissed.is_set():
                return
            await asyncio.sleep(visit.away)

    def _assert_continuous(self) -> None:
        """Check the first subscription on its own. A later one may begin with samples that were sent to an earlier."""
        if (handled := self.inbox.handled) and not self.site.has_restarted and self.flow.client != "shovel":
            skipped = set(range(handled[0], handled[-1])).difference(handled)
            assert len(skipped) <= self.inbox.total("missed"), f"an open subscription skipped {len(skipped)} samples"

    def read_log(self) -> None:
        """Record the samples that the node has newly reported as left in this program's queue."""
        logged = sum(each["samples"] for each in self.server.logged(UNREAD) if each["uri"] == self.pattern)
        behind = len(self.inbox.handled) - self._visit_start
        self.inbox.report("abandoned", logged - self.inbox.total("abandoned"), behind=behind)

    async def handle(self, samples: Sequence[bytes], visit: Visit) -> bool:
        """Be the application's handler, and return whether it is time to leave."""
        assert set(map(len, samples)) == {self.flow.traffic.size}, "a sample has changed its size"
        is_first = len(self.inbox.handled) == self._visit_start
        self.inbox.handled += map(number_of, samples)
        if is_first:
            if self.flow.is_backlog:
                await self.site.first_restart.wait()
            await asyncio.sleep(visit.lag)
        return visit.quota is not None and len(self.inbox.handled) - self._visit_start >= visit.quota

    async def until_dismissed(self, work: Coroutine) -> None:
        tasks = [asyncio.create_task(work), asyncio.create_task(self.dismissed.wait())]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
        for task in done:
            task.result()

    def assert_may_overflow(self, began: float) -> None:
        assert self.reader.slow in ("SLOW_UNSPECIFIED", "SLOW_END"), f"a subscriber with {self.reader.slow} was ended"
        is_default = self.reader.slow == "SLOW_UNSPECIFIED"
        assert not is_default or time.monotonic() - began >= STALL_SECONDS, "a default subscriber was ended early"


class PythonSubscriber(Subscriber):
    async def visit(self, visit):
        self._missed, began = 0, time.monotonic()
        async with self.server.client() as client, client.attach() as attachment:
            slow = pb.Slow.Value(self.reader.slow)
            subscription = await attachment.subscribe(self.pattern, slow=slow, queued_samples=visit.queued_samples)
            self.subscribed.set()
            try:
                await self.until_dismissed(self._read(subscription, visit))
            except ResourceExhaustedError:
                self.assert_may_overflow(began)
            closing = time.monotonic()
            if visit.exit == "close":
                await subscription.close()
        self.inbox.report("missed", subscription.missed - self._missed)
        self.inbox.report("unread", subscription.unread)
        # A node that has stopped cannot give the count, and the rest of its stream may outlast `close`.
        if self.site.has_restarted and time.monotonic() - closing >= CLOSE_SECONDS:
            self.inbox.report("slow close", self.flow.traffic.count)

    async def _read(self, subscription, visit: Visit) -> None:
        async for delivery in subscription:
            # During a restart, the client counts ahead of the iteration.
            ahead = subscription.unread + len(delivery.samples) if self.site.has_restarted else 0
            self.inbox.report("missed", subscription.missed - self._missed, ahead=ahead)
            self._missed = subscription.missed
            if await self.handle(delivery.samples, visit):
                return


class StubSubscriber(Subscriber):
    """Follows the proto's description of `Subscribe`, and so reads each stream to its end."""

    async def visit(self, visit):
        began = time.monotonic()
        async with self.server.open_channel() as channel, AsyncExitStack() as attachment:
            client = await attachment.enter_async_context(attached(channel))
            request = pb.DeclareSubscriberRequest(
                client=client.client, uri=self.pattern, slow=self.reader.slow, queued_samples=visit.queued_samples
            )
            number = (await client.stub.DeclareSubscriber(request)).declaration
            self.subscribed.set()
            undeclare = partial(client.stub.Undeclare, pb.UndeclareRequest(client=client.client, declaration=number))
            if visit.exit == "abandon":
                await asyncio.sleep(visit.lag)
                await undeclare()
                return
            call = client.stub.Subscribe(pb.SubscribeRequest(client=client.client, subscriber=number))
            leaving = asyncio.Event()
            reading = asyncio.create_task(self._read(call, visit, leaving))
            await self.until_dismissed(leaving.wait())
            with suppress(AioRpcError):  # The stream ends with the same cause.
                await (undeclare() if visit.exit == "close" else attachment.aclose())
            try:
                await reading
            except AioRpcError as error:
                reason = from_rpc_error(error).reason
                if reason == "TOO_SLOW":
                    self.assert_may_overflow(began)
                elif reason not in ("NOT_DECLARED", "NOT_ATTACHED"):
                    raise

    async def _read(self, call, visit: Visit, leaving: asyncio.Event) -> None:
        try:
            async for response in call:
                if response.last:
                    call.cancel()
                    raise failed("the service is shutting down")
                self.inbox.report("missed", response.missed)
                for delivery in response.deliveries:
                    if await self.handle(delivery.samples, visit):
                        leaving.set()
        finally:
            leaving.set()


class DeviceSubscriber(Subscriber):
    async def run(self):
        self._node = None
        async with AsyncExitStack() as self._running:
            await super().run()

    async def visit(self, visit):
        self._node = self._node or await self._running.enter_async_context(self.site.device([self.flow.node]))
        subscription = self._node.subscribe(self.pattern)
        self.subscribed.set()
        await self.until_dismissed(self._read(subscription, visit))
        if visit.exit == "close":
            subscription.close()
        else:
            self._node = None
            await self._running.aclose()
        self.inbox.report("unread", subscription.unread)

    async def _read(self, subscription, visit: Visit) -> None:
        async for delivery in subscription:
            if await self.handle(delivery.payloads, visit):
                return


SUBSCRIBERS = {"python": PythonSubscriber, "stub": StubSubscriber, "device": DeviceSubscriber}
