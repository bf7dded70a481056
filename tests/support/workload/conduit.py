"""A ConduitNode that sends commands to devices, some of which lose power, and stores what short-lived devices send."""

import asyncio
import time
from contextlib import suppress
from functools import partial

from forebay.client.conduit import ConduitNodeSettings, Node, SamplesLostError
from forebay.common.errors import UnavailableError
from support.common.link_model import Link
from support.common.lossy_proxy import LossyProxy
from support.common.processes import Forked
from support.conduit.server import FAST, ConduitProcess
from support.workload.base import REDIS_FAULTS, RESTARTS, Round, Workload, number_of, numbered, until

COMMANDS = "/commands/all"
READINGS = "/readings/all"
PROBE = 2**32 - 1
BATCH_BYTES = 20_000


def _device(locator, **options):
    return Node(ConduitNodeSettings(listen="udp/127.0.0.1:0", peers=(locator,), **options))


def _run_device(locator, ready, options):
    async def main():
        async with _device(locator, **options) as node:
            async for _ in node.subscribe(COMMANDS):
                ready.touch()

    asyncio.run(main())


class ConduitWorkload(Workload):
    bursts = ((10, 10), (10_000, 20), (60, 20_000), (4, 500_000))
    faults = ("power_off", "power_off_without_lease", "cut_downlink", "close_session")
    fixed_plan = (
        Round(60, 20_000, "restart_redis", 0.02, packing=True),
        Round(10, 10, "cut_downlink", 0),
        Round(10, 10, "power_off_without_lease", 0),
        Round(10_000, 20, "kill", 0.2),
    )
    lasting = frozenset({"SamplesLost", "PeerSilent", "SpillDataLost"})

    async def start(self):
        enter = self.stack.enter_async_context
        self.server = ConduitProcess(self.directory, "hub", self.redis_url)
        for setting in FAST:
            del self.server.spec[setting]
        self.stack.push_async_callback(self.server.close)
        await self.server.start()
        self.sent = 0
        self.commands = []
        self.readings = set()
        self.client = await enter(self.server.client())
        self.publisher = await (await enter(self.client.attach())).publisher(COMMANDS)
        self.healthy = await enter(_device(self.server.locator))
        await self.client.create_subscription("archive", READINGS)
        for reader in (_receive(self.healthy.subscribe(COMMANDS), self.commands), self._consume()):
            self.stack.push_async_callback(_end, asyncio.create_task(reader))
        await self._wait_until_settled()

    async def _consume(self):
        async with self.client.consume("archive") as consumer:
            while deliveries := await consumer.read():
                self.readings.update(number_of(sample) for delivery in deliveries for sample in delivery.samples)
                await consumer.ack(deliveries[-1])

    async def _probe(self, has_arrived):
        await self.publisher.publish([numbered(PROBE, 4)])
        assert has_arrived(), "a connected device gets no commands"

    async def _assert_recovered(self):
        """A flush before the node has read Redis would delete the subscription without a trace."""
        try:
            await self.client.subscription("archive")
        except UnavailableError as error:
            raise AssertionError(error) from None

    async def _wait_until_settled(self):
        await until(self._assert_recovered)
        self.commands.clear()
        await until(partial(self._probe, lambda: PROBE in self.commands))
        with suppress(SamplesLostError):
            await self.publisher.drained()

    async def burst(self, step):
        samples = [numbered(self.sent + index, step.size) for index in range(step.count)]
        self.sent += step.count
        length = max(1, BATCH_BYTES // step.size)
        batches = [samples[first : first + length] for first in range(0, len(samples), length)]
        # The durable subscription rightly blocks its senders while Redis fails.
        self.uploading = asyncio.create_task(self._upload(batches))
        self.stack.callback(self.uploading.cancel)
        unmatched = self.publisher.unmatched
        for batch in batches:
            await self.publisher.publish(batch)
        try:
            await self.publisher.drained()
            self.publisher_was_told = self.publisher.unmatched > unmatched
        except SamplesLostError:
            self.publisher_was_told = True

    async def _upload(self, batches):
        """Write from a device that closes at once, and return the number of samples that it knows to have failed."""
        async with _device(self.server.locator) as device:
            publisher = device.publisher(READINGS)
            for batch in batches:
                await publisher.write(batch)
            closing = time.monotonic()
        self.close_timed_out = time.monotonic() - closing >= 0.9 * device.settings.close_timeout
        return device.lost_samples + publisher.unmatched

    async def check_round(self, step):
        failed_uploads = await self.uploading
        # On a busy machine, the end of a burst can take longer than a closing device waits.
        may_fail = self.close_timed_out or step.fault in (*RESTARTS, *REDIS_FAULTS)
        assert may_fail or not failed_uploads, f"a healthy node has not taken {failed_uploads} readings"
        await until(partial(self._assert_delivered, step, failed_uploads))
        await self._wait_until_settled()

    async def _assert_delivered(self, step, failed_uploads):
        numbers = range(self.sent - step.count, self.sent)
        commands = [number for number in self.commands if number != PROBE]
        if step.fault in (*RESTARTS, "close_session"):
            missing = set(numbers).difference(commands)
            assert self.publisher_was_told or not missing, f"{len(missing)} commands are missing without a report"
        else:
            assert commands == list(numbers), f"the healthy device got {len(commands)} of {step.count} commands"
        missing = set(numbers) - self.readings
        if len(missing) > failed_uploads:
            assert step.fault == "flush_redis", f"{len(missing)} readings are missing, and {failed_uploads} reported"
            await self.assert_newly_reported("SpillDataLost")

        # After a flush, the node has to notice and store its subscription again before it is restarted.
        assert await self.redis.command("KEYS", "*:V"), "the durable subscription is not in Redis"

    async def check_end(self):
        await until(self.assert_redis_is_empty)
        return f"{self.sent} commands, {len(self.readings)} readings"

    async def close_session(self):
        await self.client.close_session(peer_id=self.healthy.peer_id)

    async def power_off(self, **options):
        """Let another device subscribe and die."""
        ready = self.directory / f"ready{self.sent}"
        main = partial(_run_device, self.server.locator, ready, options)
        device = await asyncio.to_thread(Forked, main, self.directory / "devices")
        self.stack.callback(device.kill)
        await until(partial(self._probe, ready.exists))
        device.kill()
        await self._overfill_windows()

    async def _overfill_windows(self):
        for _ in range(12):
            await self.publisher.publish([numbered(PROBE, 500_000)])
        await until(partial(self.assert_newly_reported, "SamplesLost"))

    async def power_off_without_lease(self):
        """The device has an endless lease and cannot resume, like zhe's configuration for NB-IoT."""
        await self.power_off(lease=0, resume_period=0)
        await until(partial(self.assert_newly_reported, "PeerSilent"))

    async def cut_downlink(self):
        """Let another device subscribe and stop hearing, while its keepalives still arrive."""
        downlink = Link()
        port = int(self.server.locator.rpartition(":")[2])
        async with (
            LossyProxy(("127.0.0.1", port), backward=downlink) as proxy,
            _device(proxy.locator) as device,
        ):
            commands = []
            self.stack.callback(asyncio.create_task(_receive(device.subscribe(COMMANDS), commands)).cancel)
            await until(partial(self._probe, lambda: commands))
            downlink.down = True
            await self._overfill_windows()
            await until(partial(self.assert_newly_reported, "PeerSilent"))


async def _receive(subscription, numbers):
    async for delivery in subscription:
        numbers.extend(map(number_of, delivery.payloads))


async def _end(task):
    """Cancel a task, or raise the error that has ended it."""
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task
