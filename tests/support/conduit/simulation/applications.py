"""The programs of devices, gRPC clients and Shovels."""

import asyncio
from contextlib import suppress
from functools import partial
from inspect import isawaitable
from math import inf

from forebay.api.v1alpha1.shovel import ConduitDestination
from forebay.client.conduit import ConduitNodeSettings, Congestion, ExpiredError, Node
from forebay.client.conduitservice import ConduitClient
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.pb.store.v1.store_pb2 import Message
from forebay.protocols.conduit.conduits.settings import ConduitSettings
from forebay.runtime.errors import NotFoundError, ResourceExhaustedError, UnavailableError
from forebay.shovel.conduit import open_uri
from forebay.shovel.endpoints import Envelope, Location, Stream
from forebay.shovel.progress import EndpointHealth
from forebay.shovel.sender import Sender
from support.conduit.simulation.conduit_node import ALL_URIS, PORT, endpoint_of, key_of
from support.conduit.simulation.grpc_channel import REQUEST_LIMIT
from support.conduit.simulation.plan import FaultKind

ADDRESS = "node:7449"
"""The fake channel leads to the node that the plan has chosen."""
RETRY_SECONDS = 0.25
"""Pause before a program attaches or subscribes again."""
DISCONNECTED = UnavailableError, NotFoundError
"""The errors of a first attachment or declaration, which the gRPC client does not repeat."""


async def run_device(world, process):
    machine, plan = process.machine, world.plan
    conduit = ConduitSettings(window_samples=plan.window_samples) if plan.window_samples else ConduitSettings()
    settings = ConduitNodeSettings(
        listen=f"udp/{machine.host}:{PORT if machine.keeps_identity else 0}",
        peers=tuple(map(endpoint_of, plan.nodes)),
        peer_id=machine.name.encode() if machine.keeps_identity else b"",
        keys={1: key_of(machine)} if plan.has_device_keys else {},
        conduits=(conduit, conduit),
        queue_samples=machine.subscriber.queue_samples if machine.subscriber else 1,
        resume_period=plan.resume_period,
    )
    async with Node(settings) as node:
        jobs = []
        if machine.subscriber:
            jobs.append(_subscribe(world, process, partial(node.subscribe, ALL_URIS)))
        if load := machine.load:
            congestion = Congestion(load.congestion)
            publisher = node.publisher(machine.uri, congestion=congestion, deadline=load.deadline or inf)
            jobs.append(_generate_load(world, process, partial(_deliver, world, publisher)))
        await _run_until_stopped(process, jobs)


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
        subscribe = partial(attachment.subscribe, ALL_URIS, slow=slow, queued_samples=subscriber.queue_samples)
        return [_subscribe(world, process, subscribe)]
    load = machine.load
    congestion = pb.Congestion.Value(f"CONGESTION_{load.congestion.upper()}")
    publisher = await attachment.publisher(machine.uri, congestion=congestion, deadline=load.deadline, merge=load.merge)
    return [_generate_load(world, process, partial(_deliver, world, publisher)), _oversize(world, machine, publisher)]


async def run_shovel(world, process):
    machine = process.machine
    load = machine.load
    spec = ConduitDestination(name="node", uri=machine.uri, durable=load.durable, skipSuspended=load.skip_suspended)
    open_destination = partial(open_uri, spec, Location(ADDRESS, None), machine.name)
    sender = Sender(open_destination, EndpointHealth("destination", world.loop), world.loop, max_hops=1)

    def check_confirmed(call, envelopes, _duplicates):
        world.ledger.check_confirmed(call, [envelope.message.body for envelope in envelopes])

    try:
        while True:
            call = world.ledger.begin(machine)
            contents = [Message(body=sample).SerializeToString() for sample in call.samples]
            batch = [Envelope(content, "", Stream("source", ordered=True), 0, None) for content in contents]
            await sender.deliver(batch, partial(check_confirmed, call), give_up=False)
            call.has_succeeded = True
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
    async with asyncio.TaskGroup() as calls:
        while True:
            call = calls.create_task(deliver(world.ledger.begin(machine)))
            if world.is_healed and world.plan.has_bottleneck:
                await call
            await asyncio.sleep(world.loop.random.uniform(0.5, 1.5) / machine.load.calls_per_second)


async def _deliver(world, publisher, call):
    plan, load = world.plan, call.publisher.load
    is_limited_by_rate = world.is_healed and plan.has_bottleneck
    timeout = None if is_limited_by_rate else load.timeout_factor * plan.call_seconds(call.publisher)
    try:
        async with asyncio.timeout(timeout):
            attempts = await publisher.deliver(call.samples, durable=load.durable, skip_suspended=load.skip_suspended)
    except (TimeoutError, ExpiredError):
        call.has_succeeded = False
        return
    call.has_succeeded = True
    # A ConduitNode sends spilled samples again after its own restart or a lost session, which no call counts.
    is_replayed = load.congestion == "spill" and call.publisher.node
    call.max_copies = attempts * (1 + len(plan.faults)) if is_replayed else attempts
    world.ledger.check_confirmed(call, call.samples)


async def _oversize(world, machine, publisher):
    if any(fault.kind is FaultKind.OVERSIZED for fault in world.plan.faults):
        await world.until(lambda: FaultKind.OVERSIZED in world.faults[machine])
        with suppress(ResourceExhaustedError):
            await publisher.publish([bytes(REQUEST_LIMIT)])
            world.ledger.report("an oversized call has succeeded", machine.name)


async def _subscribe(world, process, subscribe):
    faults = world.faults[process.machine]
    while True:
        await world.until(lambda: FaultKind.UNSUBSCRIBED not in faults)
        with suppress(*DISCONNECTED):
            subscription = await _result_of(subscribe())
            reading = process.spawn(_read(world, process.machine, subscription))
            unsubscribing = process.spawn(world.until(lambda: FaultKind.UNSUBSCRIBED in faults))
            await asyncio.wait([reading, unsubscribing], return_when=asyncio.FIRST_COMPLETED)
            unsubscribing.cancel()
            await _result_of(subscription.close())
        await asyncio.sleep(RETRY_SECONDS)


async def _read(world, machine, subscription):
    with suppress(ResourceExhaustedError):  # Its queue has overflowed.
        async for _ in subscription:
            await world.until(lambda: FaultKind.UNREAD not in world.faults[machine])


async def _result_of(result):
    """The embedded node has plain methods where the gRPC client has coroutines."""
    return await result if isawaitable(result) else result
