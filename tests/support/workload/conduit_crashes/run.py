"""Turns a seed into crashes, runs them, and checks progress and safety at the receivers."""

import asyncio
import tempfile
from collections.abc import Awaitable
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from random import Random
from typing import NamedTuple

from forebay.protocols.conduit.session.silence import MIN_SILENCE_SECONDS
from integration.conduit.service.waiting import wait_for_recovery
from support.common.eventually import eventually
from support.common.processes import Forked
from support.peers.valkey import run_valkey
from support.workload.conduit_apps.site import DefaultNode, Site
from support.workload.conduit_crashes.programs import Device, Sender, open_shovel, run_doomed_device

LONGEST_WAIT = MIN_SILENCE_SECONDS + 25
"""The time to suspend a silent peer, and a margin for a busy machine. It is well below `resumePeriod`."""
GATEWAYS = {"archive": "/plant/**", "alarms": "/plant/*/temp"}


class Plan(NamedTuple):
    healthy_devices: int
    batch: int
    device_downtime: float
    restarted_gateway: str
    gateway_exit: str


def make_plan(seed: int) -> Plan:
    random = Random(seed)
    return Plan(
        random.randint(2, 4),
        random.choice([1, 5, 40]),
        random.choice([1, 3, 7]),
        random.choice(list(GATEWAYS)),
        ("stop", "kill")[seed % 2],
    )


class Crashes:
    def __init__(self, plan: Plan, site: Site, stack: AsyncExitStack) -> None:
        self._plan = plan
        self._site = site
        self._stack = stack
        self._fleets: list[Sender] = []
        """The senders whose URIs have several devices."""
        self._singles: list[Sender] = []
        """Those whose URIs have only the device that crashes."""
        self._readings: list[Sender] = []
        """Those whose URIs both gateways keep."""

    async def open(self) -> None:
        site, enter = self._site, self._stack.enter_async_context
        valkey = await enter(run_valkey())
        for name, pattern in GATEWAYS.items():
            site.nodes[name] = DefaultNode(site.directory(name), name, [], valkey.url)
            await site.start(site.nodes[name])
            async with site.nodes[name].client() as client:
                await wait_for_recovery(client)
                await client.create_subscription("readings", pattern)
        hub = DefaultNode(site.directory("hub"), "hub", [site.nodes[name].locator for name in GATEWAYS])
        site.nodes["hub"] = hub
        await site.start(hub)
        embedded = await enter(site.device(GATEWAYS))
        attachment = await enter((await enter(hub.client())).attach())
        self._peers = hub.locator, "udp/{}:{}".format(*embedded.address)
        for senders, pattern, options in (
            (self._fleets, "/commands/fleet/{}", {"skip_suspended": True}),
            (self._singles, "/commands/single/{}-skipping", {"skip_suspended": True}),
            (self._singles, "/commands/single/{}-waiting", {}),
            (self._readings, "/plant/{}/temp", {"durable": True}),
        ):
            grpc_uri, embedded_uri = pattern.format("grpc"), pattern.format("embedded")
            publishers = {
                grpc_uri: await attachment.publisher(grpc_uri),
                embedded_uri: embedded.publisher(embedded_uri),
            }
            for uri, publisher in publishers.items():
                senders.append(Sender(uri, partial(publisher.deliver, **options), self._plan.batch))
        uri = "/commands/fleet/shovel"
        self._fleets.append(Sender(uri, await open_shovel(site, self._stack, "hub", uri), self._plan.batch))

    async def run(self) -> str:
        senders = [*self._fleets, *self._singles, *self._readings]
        tasks = [asyncio.create_task(each.run()) for each in senders]
        try:
            await _check_all(self._crash_device(), self._restart_gateway())
        finally:
            for task in tasks:
                if not task.cancel():
                    task.result()
        return f"{sum(each.confirmed for each in senders)} confirmed"

    async def _start_device(self, pattern: str) -> Device:
        device = Device(self._peers)
        await device.open(self._stack, pattern)
        return device

    async def _crash_device(self) -> None:
        healthy = [await self._start_device("/commands/fleet/*") for _ in range(self._plan.healthy_devices)]
        directory = self._site.directory("device")
        seen = directory / "seen"
        seen.touch()
        doomed = Forked(partial(run_doomed_device, self._peers, seen), directory / "log")
        try:
            await eventually(
                lambda: {each.uri for each in (*self._fleets, *self._singles)} <= {*seen.read_text().split()}
            )
            await eventually(lambda: all(device.arrivals[each.uri] for device in healthy for each in self._fleets))
        finally:
            doomed.kill()
        await _check_all(*(_check_fleet(each, healthy) for each in self._fleets), self._restart_device())

    async def _restart_device(self) -> None:
        await asyncio.sleep(self._plan.device_downtime)
        device = await self._start_device("/commands/single/*")
        await _check_all(*(_check_restarted(each, device) for each in self._singles))

    async def _restart_gateway(self) -> None:
        # A publisher expects only the gateways that it has met.
        stored = {name: {each.uri: set() for each in self._readings} for name in GATEWAYS}
        await eventually(partial(self._have_stored, stored, dict.fromkeys(self._readings, 0)), every=0.2)
        gateway = self._site.nodes[self._plan.restarted_gateway]
        await getattr(gateway, self._plan.gateway_exit)()
        await asyncio.sleep(1)
        await gateway.start()
        goals = {each: each.confirmed + 5 * self._plan.batch for each in self._readings}
        # The session of a killed gateway may last for the whole `resumePeriod`.
        await eventually(partial(self._have_stored, stored, goals), within=180, every=0.2)
        await _check_all(*(_check_stored(name, uri, each) for name in stored for uri, each in stored[name].items()))

    async def _have_stored(self, stored: dict[str, dict[str, set[int]]], goals: dict[Sender, int]) -> bool:
        """Read both subscriptions, and return whether they have reached a sample of each sender."""
        for name, numbers in stored.items():
            async with self._site.nodes[name].client() as client:
                await wait_for_recovery(client)
                if (await client.subscription("readings")).samples:
                    async with client.consume("readings") as consumer:
                        deliveries = await consumer.read()
                        for each in deliveries:
                            numbers[each.uri].update(map(int, each.samples))
                        await consumer.ack(deliveries[-1])
        return all(max(each[sender.uri], default=-1) >= goals[sender] for each in stored.values() for sender in goals)


async def _check_fleet(sender: Sender, devices: list[Device]) -> None:
    goal = sender.confirmed + 20 * sender.batch

    def has_ended(device: Device) -> bool:
        return goal in device.arrivals[sender.uri] or device.longest_wait(sender.uri) > LONGEST_WAIT

    for device in devices:
        await eventually(partial(has_ended, device), every=0.1)
        wait = device.longest_wait(sender.uri)
        assert wait <= LONGEST_WAIT, f"a healthy device got nothing on {sender.uri} for {wait:.0f} s"
        _assert_no_gap(set(device.arrivals[sender.uri]), f"a healthy device of {sender.uri}")


async def _check_restarted(sender: Sender, device: Device) -> None:
    batches = 5 if sender.uri.endswith("skipping") else 1

    def has_arrived() -> bool:
        count = len(device.arrivals[sender.uri])
        assert count >= batches * sender.batch, f"a restarted device got {count} samples on {sender.uri}"
        return True

    await eventually(has_arrived, within=LONGEST_WAIT, every=0.1)


async def _check_stored(gateway: str, uri: str, numbers: set[int]) -> None:
    _assert_no_gap(numbers, f"the gateway {gateway} of {uri}")


def _assert_no_gap(numbers: set[int], receiver: str) -> None:
    missing = set(range(min(numbers), max(numbers))) - numbers
    assert not missing, f"{receiver} has missed {len(missing)} confirmed samples"


async def _check_all(*checks: Awaitable[None]) -> None:
    """Run checks side by side, and report all that fail."""
    if errors := list(filter(None, await asyncio.gather(*checks, return_exceptions=True))):
        raise ExceptionGroup("checks have failed", errors)


async def run(plan: Plan) -> str:
    async with AsyncExitStack() as stack:
        site = Site(Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="workload-"))), stack)
        crashes = Crashes(plan, site, stack)
        await crashes.open()
        summary = await crashes.run()
        for server in site.servers:
            assert "Traceback" not in server.log_text(), f"{server.name} has logged an exception"
    return summary
