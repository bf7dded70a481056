"""A fake Store that delivers one message to a worker."""

import asyncio
from types import SimpleNamespace

from forebay.client.store.delivery import Delivery, SettlementBuffer
from forebay.pb.store.v1 import store_pb2 as pb


class OneMessage:
    """A fake consumer that delivers one message, and records what is settled until it is closed."""

    def __init__(self, deliveries=0, mode=pb.REQUEUE_MODE_UNSPECIFIED):
        self._start = pb.ConsumeStart(queue="jobs")
        self._stream = SimpleNamespace(requeue_mode=mode)
        self._deliveries = ()
        self._earlier_deliveries = deliveries
        self._buffer = SettlementBuffer(100, *[lambda *_: None] * 3)
        self._stopped = asyncio.Event()
        self.settled = None

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        request = self._buffer.take() or pb.ConsumeRequest()
        self.settled = [(each.disposition, each.delay_ms) for each in request.settlements]

    async def __aiter__(self):
        yield Delivery(pb.Delivery(number=1, deliveries=self._earlier_deliveries), self._buffer)
        await self._stopped.wait()

    def stop(self):
        self._stopped.set()

    def _follow_ack_timeout(self, on_change):
        pass

    async def _settle_jobs(self):
        pass

    async def _wait_for_finished_jobs(self):
        pass
