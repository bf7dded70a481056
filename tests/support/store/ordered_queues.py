"""Queues with an ordering key, and their workers."""

from forebay.pb.store.v1 import store_pb2 as pb
from support.store.hub import HubHarness, RecordingConsumer, RecordingPublisher, message, queue


def jobs(**spec):
    return queue("jobs", **{"bindings": ("key.*",), "ordering_key": "address", **spec})


class Queues(HubHarness):
    """A message is named by its body, such as `a1`, whose first letter is its key."""

    async def send(self, names, **fields):
        publisher = RecordingPublisher(self.hub)
        publisher.send([message(f"key.{name[0]}", name.encode(), **fields) for name in names.split()])
        return await publisher.outcomes(len(names.split()))

    def worker(self, **start):
        """Return a consumer that starts like a Python worker, and so has no bound on its keys."""
        return Worker(self.hub, "jobs", **{"prefetch": 1000, **start})

    @property
    def jobs(self):
        return self.hub.queue("jobs")

    async def repair_target(self, count):
        """Let the queue `failed` take the waiting letters, and return their bodies and reasons."""
        await self.apply(jobs(dead_letter_address="failed"), queue("failed"))
        await self.pass_time(60)
        await self.until(lambda: self.status("failed").ready == count)
        return [(each.message.body, each.message.deaths[0].reason) for each in await self.browse("failed")]

    def blocked(self):
        return [(each.key, each.waiting, each.cause) for each in self.jobs.describe().blocked_keys]


class Worker(RecordingConsumer):
    seen = 0

    async def expect(self, names):
        """Assert that these are the next deliveries, and that there are no others for now."""
        await self.deliveries(self.seen + len(names.split()))
        self.poll()
        assert [each.message.body.decode() for each in self.received[self.seen :]] == names.split()
        self.seen = len(self.received)

    def number(self, name):
        return next(each.number for each in reversed(self.received) if each.message.body == name.encode())

    def finish(self, name, disposition=pb.DISPOSITION_ACK):
        self.settle(self.number(name), 1, disposition)
