"""Jobs that last while a test cuts their worker's connection."""

import asyncio

from forebay.client import ConsumeSettings
from forebay.common.backoff import BackoffSettings
from support.common.eventually import eventually

SETTINGS = ConsumeSettings(backoff=BackoffSettings(0.01, 0.05))


class LongJobs:
    """A handler whose jobs last until `finish` is set."""

    def __init__(self):
        self.jobs, self.finish = [], asyncio.Event()

    async def __call__(self, job):
        self.jobs.append(job)
        await self.finish.wait()


async def cut_and_reconnect(proxy, worker):
    consumer = worker._consumer
    stream = consumer._sender.buffer
    proxy.cut()
    await eventually(lambda: consumer._sender.buffer is not stream and consumer._deliveries.last_number)
