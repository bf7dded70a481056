"""A ConduitNode with default timeouts, a publisher that never pauses, and the accounts of a durable subscription."""

import asyncio
import itertools
from contextlib import asynccontextmanager, suppress

from forebay.common.errors import ForebayError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.eventually import eventually
from support.conduit.server import ConduitProcess

URI = "/plant/press"
UNSAFE = "SpillFailoverUnsafe"
RESUME_SECONDS = 60
"""Twice the promised time, for a busy machine."""


class Gateway:
    def __init__(self, directory, url):
        self.node = ConduitProcess(directory, "gateway", url)
        self.confirmed = []
        self.lost = 0
        self._numbers = itertools.count()
        self._received = set()

    async def warnings(self):
        return [each.reason for each in (await self.node.status()).warnings]

    async def restart(self):
        await self.node.stop()
        await self.node.start()

    async def subscribe(self):
        async def create():
            with suppress(ForebayError):
                async with self.node.client() as client:
                    return await client.create_subscription("archive", URI, overflow=pb.OVERFLOW_BLOCK)

        await self._expect(create, "the node does not connect")

    @asynccontextmanager
    async def publishing(self):
        task = asyncio.create_task(self._publish())
        try:
            await self.assert_writes()
            yield
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task

    async def assert_writes(self):
        wanted = len(self.confirmed) + 5
        await self._expect(lambda: len(self.confirmed) >= wanted, "writes do not resume")

    async def assert_warns(self, *, is_expected=True):
        async def matches():
            return (UNSAFE in await self.warnings()) == is_expected

        await self._expect(matches, f"{UNSAFE} does not {'appear' if is_expected else 'end'}")

    async def assert_delivers(self, *, may_lose):
        """Consume up to the last confirmed sample, which was written to a healthy deployment."""
        await self._expect(self._consume, "the last sample does not arrive")
        missing = [each for each in self.confirmed if each not in self._received]
        assert may_lose or not missing, f"{len(missing)} of {len(self.confirmed)} confirmed samples are lost: {missing}"
        self.lost += len(missing)
        self._received.update(missing)

    async def _expect(self, check, failure):
        try:
            async with asyncio.timeout(RESUME_SECONDS):
                await eventually(check, every=0.2)
        except TimeoutError:
            status = await self.node.status()
            problems = [each.message for each in (*status.degradations, *status.warnings)]
            raise AssertionError(f"{failure}: {problems}\n{self.node.log_text()[-2000:]}") from None

    async def _publish(self):
        while True:
            with suppress(ForebayError):
                async with self.node.client() as client, client.attach("press") as attachment:
                    publisher = await attachment.publisher(URI)
                    for number in self._numbers:
                        await publisher.deliver([b"%d" % number], durable=True)
                        self.confirmed.append(number)
                        await asyncio.sleep(0.05)
            await asyncio.sleep(0.5)

    async def _consume(self):
        with suppress(ForebayError):
            async with self.node.client() as client, client.consume("archive") as consumer:
                while self.confirmed[-1] not in self._received:
                    deliveries = await consumer.read()
                    self._received.update(int(sample) for each in deliveries for sample in each.samples)
                    await consumer.ack(deliveries[-1])
        return self.confirmed[-1] in self._received
