"""The programs of devices, gRPC clients and Shovels."""

import asyncio
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from inspect import isawaitable
from math import inf

from forebay.api.v1alpha1.shovel import ConduitDestination
from forebay.client.conduit import ConduitNodeSettings, Congestion, ExpiredError, Node, NodeClosedError
from forebay.client.conduitservice import ConduitClient
from forebay.common.errors import NotFoundError, ResourceExhaustedError, UnavailableError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.store.v1.store_pb2 import Message
from forebay.protocols.conduit.errors import UnknownPublisherError
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.shovel.conduit import open_uri
from forebay.shovel.endpoints import Envelope, Location, Stream
from forebay.shovel.progress import EndpointHealth
from forebay.shovel.sender import Sender
from support.conduit.simulation.conduit_node import PORT, endpoint_of, key_of
from support.conduit.simulation.grpc_channel import REQUEST_LIMIT
from support.conduit.simulation.model import GROUP, FaultKind

ADDRESS = "node:7449"
"""The fake channel leads to the node that the plan has chosen."""
RETRY_SECONDS = 0.25
"""Pause before a program attaches or subscribes again."""
BURST_CALLS = 50, 90
"""The range of the number of calls in a burst. From 33 waiting calls on, a gRPC publisher shares confirmations."""
BUNCH_CALLS = 1.5, 5, 20
"""The average number of calls that start together in a burst, and so can share a request."""
CHURN_SECONDS = 0.005, 0.05, 0.3
"""The times for which a subscription stays open, or closed, during `FaultKind.CHURN`."""
LIMITED_SAMPLE = 2000
DISCONNECTED = UnavailableError, NotFoundError
"""The errors of a first attachment or declaration, which the gRPC client does not repeat."""


async def run_device(world, process):
    machine, plan = process.machine, world.plan
    conduit = ConduitSettings(window_samples=plan.window_samples) if plan.window_samples else ConduitSettings()
    settings = ConduitNodeSettings(
        listen=f"udp/{machine.host}:{PORT if machine.keeps_identity else 0}",
        group=f"udp/{GROUP[0]}:{GROUP[1]}" if machine.is_in_group else None,
        peers=tuple(map(endpoint_of, plan.nodes)),
        peer_id=machine.name.encode() if machine.keeps_identity else b"",
        keys={1: key_of(machine)} if plan.has_device_keys else {},
        conduits=(conduit, conduit),
        queue_samples=machine.subscriber.queue_samples if machine.subscriber else 1,
        resume_period=plan.resume_period,
    )
    if FaultKind.LIMITED in world.faults[machine]:
        settings = replace(settings, largest_sample=LIMITED_SAMPLE)
    async with Node(settings) as node:
        jobs = []
        if subscriber := machine.subscriber:
            callback = partial(_handle, world, machine) if subscriber.has_callback else None
            if subscriber.has_twin:
                jobs.append(_read_twin(node.subscribe(subscriber.pattern)))
            jobs.append(_subscribe(world, process, partial(node.subscribe, subscriber.pattern, callback)))
        if machine.load:
            publisher = _DevicePublisher(world, process, node)
            # These calls outlast the node, so that it closes under them.
            process.spawn(_generate_load(world, process, publisher.deliver))
            jobs.append(publisher.keep_reopening())
            if machine.load.has_noise:
                neighbor = node.publisher(machine.noise_uri)
                jobs += [_make_noise(world, publisher.write), _make_noise(world, neighbor.write)]
        await _run_until_stopped(process, jobs)


class _DevicePublisher:
    """The current publisher of a device. A call may fail only if its publisher or node is closed."""

    def __init__(self, world, process, node):
        self._world = world
        self._process = process
        load = process.machine.load
        options = {"congestion": Congestion(load.congestion), "deadline": load.deadline or inf}
        self._open = partial(node.publisher, process.machine.uri, switching=load.switching, **options)
        self._publisher = self._open()

    async def deliver(self, call):
        with self._current() as publisher:
            await _deliver(self._world, publisher, call)

    async def write(self, samples):
        with self._current() as publisher:
            await publisher.write(samples)

    async def keep_reopening(self):
        faults = self._world.faults[self._process.machine]
        while True:
            await self._world.until(lambda: FaultKind.CLOSED in faults)
            self._publisher.close()
            self._publisher = self._open()
            await self._world.until(lambda: FaultKind.CLOSED not in faults)

    @contextmanager
    def _current(self):
        publisher = self._publisher
        try:
            yield publisher
        except UnknownPublisherError, NodeClosedError:
            if publisher is self._publisher and not self._process.stopping.is_set():
                raise


async def run_client(world, process):
    while True:
        with suppress(*DISCONNECTED):
            async with ConduitClient.connect(ADDRESS) as client, client.attach(process.machine.name) as attachment:
                return await _run_until_stopped(process, await _client_jobs(world, process, attachment))
        await asyncio.sleep(RETRY_SECONDS)


async def _client_jobs(world, process, attachment):
    machine = process.machine
    if subscriber := machine.subscriber:
        slow = pb.Slow.Value(f"SLOW_{subscriber.slow.upper()}")
        subscribe = partial(
            attachment.subscribe, subscriber.pattern, slow=slow, queued_samples=subscriber.queue_samples
        )
        twins = [await attachment.subscribe(subscriber.pattern, slow=pb.SLOW_DROP)] if subscriber.has_twin else []
        return [*map(_read_twin, twins), _subscribe(world, process, subscribe)]
    load = machine.load
    congestion = pb.Congestion.Value(f"CONGESTION_{load.congestion.upper()}")
    publisher = await attachment.publisher(
        machine.uri, congestion=congestion, deadline=load.deadline, switching=load.switching, merge=load.merge
    )
    noisy = [publisher, await attachment.publisher(machine.noise_uri)] if load.has_noise else []
    return [
        _generate_load(world, process, partial(_deliver, world, publisher)),
        _oversize(world, machine, publisher),
        *(_make_noise(world, each.publish) for each in noisy),
    ]


async def run_shovel(world, process):
    machine = process.machine
    load = machine.load
    [durable], [skip_suspended] = load.durable, load.skip_suspended
    spec = ConduitDestination(name="node", uri=machine.uri, durable=durable, skipSuspended=skip_suspended)
    open_destination = partial(open_uri, spec, Location(ADDRESS, None), machine.name)
    sender = Sender(open_destination, EndpointHealth("destination", world.loop), world.loop, max_hops=1)

    def check_confirmed(call, envelopes, _duplicates):
        world.ledger.check_confirmed(call, [envelope.message.body for envelope in envelopes])

    try:
        while True:
            call = world.begin_call(machine)
            contents = [Message(body=sample).SerializeToString() for sample in call.samples]
            batch = [Envelope(content, "", Stream("source", ordered=True), 0, None) for content in contents]
            await sender.deliver(batch, partial(check_confirmed, call), give_up=False)
            call.has_succeeded = True
            world.record_debts(call)
            await asyncio.sleep(1 / load.calls_per_second)
    finally:
        await sender.close()


async def _run_until_stopped(process, jobs):
    tasks = list(map(process.spawn, jobs))
    try:
        await process.stopping.wait()
    finally:
        for task in tasks:
            task.cancel()


async def _generate_load(world, process, deliver):
    machine = process.machine
    running = {}
    async with asyncio.TaskGroup() as tasks:

        def start_call():
            call = world.begin_call(machine)
            task = tasks.create_task(deliver(call))
            running[task] = call
            task.add_done_callback(lambda _: running.pop(task).end())
            return task

        tasks.create_task(_make_bursts(world, machine, start_call))
        tasks.create_task(_cancel_calls(world, machine, running))
        while True:
            task = start_call()
            if world.is_healed and world.plan.has_bottleneck:
                await asyncio.wait([task])
            await asyncio.sleep(world.loop.random.uniform(0.5, 1.5) / machine.load.calls_per_second)


async def _cancel_calls(world, machine, tasks):
    faults = world.faults[machine]
    while True:
        await world.until(lambda: FaultKind.CANCELLED in faults)
        for task in tasks:
            task.cancel()
        await world.until(lambda: FaultKind.CANCELLED not in faults)


async def _make_bursts(world, machine, start_call):
    faults, random = world.faults[machine], world.loop.random
    while True:
        await world.until(lambda: FaultKind.BURST in faults)
        calls = random.randint(*BURST_CALLS)
        bunch = random.choice(BUNCH_CALLS)
        pause = faults[FaultKind.BURST].seconds * bunch / calls
        for _ in range(calls):
            start_call()
            if random.random() < 1 / bunch:
                await asyncio.sleep(random.expovariate(1 / pause))
        await world.until(lambda: FaultKind.BURST not in faults)


async def _make_noise(world, publish):
    while not world.is_healed:
        with suppress(ExpiredError):
            await publish(world.ledger.make_noise(world.loop.random.randint(1, 3)))
        await asyncio.sleep(world.loop.random.expovariate(5))


async def _deliver(world, publisher, call):
    plan, load = world.plan, call.publisher.load
    factor = world.loop.random.choice(load.timeout_factors)
    if world.is_healed:
        factor = inf if plan.has_bottleneck else max(factor, 1.2)
    try:
        async with asyncio.timeout(None if factor == inf else factor * plan.call_seconds(call.publisher)):
            attempts = await publisher.deliver(call.samples, durable=call.durable, skip_suspended=call.skip_suspended)
    except TimeoutError, ExpiredError:
        return
    except ValueError:
        if plan.has_fault(FaultKind.LIMITED) and max(map(len, call.samples)) > LIMITED_SAMPLE:
            return
        raise
    call.has_succeeded = True
    # A ConduitNode sends spilled samples again after its own restart or a lost session, which no call counts.
    is_replayed = load.congestion == "spill" and call.publisher.node
    call.max_copies = attempts * (1 + len(plan.faults)) if is_replayed else attempts
    world.ledger.check_confirmed(call, call.samples)
    world.record_debts(call)


async def _oversize(world, machine, publisher):
    if world.plan.has_fault(FaultKind.OVERSIZED):
        await world.until(lambda: FaultKind.OVERSIZED in world.faults[machine])
        with suppress(ResourceExhaustedError):
            await publisher.publish([bytes(REQUEST_LIMIT)])
            world.ledger.report("an oversized call has succeeded", machine.name)


async def _subscribe(world, process, subscribe):
    faults, choose = world.faults[process.machine], world.loop.random.choice

    async def until_closing():
        await world.until(lambda: faults.keys() & {FaultKind.UNSUBSCRIBED, FaultKind.CHURN, FaultKind.LEFT})
        if FaultKind.CHURN in faults:
            await asyncio.sleep(choose(CHURN_SECONDS))

    while FaultKind.LEFT not in faults:
        await world.until(lambda: FaultKind.UNSUBSCRIBED not in faults)
        with suppress(*DISCONNECTED):
            subscription = await _result_of(subscribe())
            reading = process.spawn(_read(world, process.machine, subscription))
            closing = process.spawn(until_closing())
            await asyncio.wait([reading, closing], return_when=asyncio.FIRST_COMPLETED)
            closing.cancel()
            if process.machine.subscriber.has_callback:
                reading.cancel()
            await _result_of(subscription.close())
        await asyncio.sleep(choose(CHURN_SECONDS) if FaultKind.CHURN in faults else RETRY_SECONDS)


async def _read(world, machine, subscription):
    if machine.subscriber.has_callback:
        await world.loop.create_future()
    with suppress(ResourceExhaustedError):  # Its queue has overflowed.
        async for delivery in subscription:
            await _handle(world, machine, delivery)


async def _read_twin(subscription):
    async for _ in subscription:
        pass


async def _handle(world, machine, _delivery):
    await asyncio.sleep(machine.subscriber.read_seconds)
    await world.until(lambda: FaultKind.UNREAD not in world.faults[machine])


async def _result_of(result):
    """The embedded node has plain methods where the gRPC client has coroutines."""
    return await result if isawaitable(result) else result
