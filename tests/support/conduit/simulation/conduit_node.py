"""The program of a ConduitNode: the real node and servicer, without the configuration service and the gRPC server."""

import asyncio
from contextlib import suppress

from forebay.api.v1alpha1.conduitnode import ConduitNodeSpec
from forebay.common.errors import ServiceError
from forebay.conduit import specs
from forebay.conduit.durable.recovery import recover
from forebay.conduit.node import ServiceNode
from forebay.conduit.servicer import ConduitServicer
from forebay.conduit.subscription_handler import SubscriptionHandler
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.device import Device, Right
from forebay.runtime import Supervisor
from forebay.spill import SpillError
from support.conduit.simulation.model import ALL_URIS, GROUP, VALUES, FaultKind
from support.conduit.simulation.redis import FakeSpill

PORT = 7448
SHARED_KEY = b"the key that the nodes share"


def endpoint_of(machine):
    return f"udp/{machine.host}:{PORT}"


def key_of(device):
    return device.name.encode() * 3


async def run_node(world, process):
    machine, plan = process.machine, world.plan
    spec = _spec(plan, machine)
    settings = specs.node_settings(spec, machine.name.encode(), {1: SHARED_KEY} if plan.has_device_keys else {})
    transport = specs.transport_settings(spec, machine.host, ())
    tasks = Supervisor(world.loop, world.loop.random)
    process.spawn(_raise_crash(tasks))
    spill = FakeSpill(world.redis[machine])
    recovered = None
    with suppress(SpillError):
        recovered = await recover(spill, "0")
    node = ServiceNode(settings, transport, specs.client_settings(spec), world.loop, tasks)
    await node.start()
    servicer = ConduitServicer()
    process.servicer = servicer
    process.node = servicer.node = node
    admit_devices(world, process)
    node.spill_to(spill, "0", recovered)
    if machine.has_archive:
        process.spawn(_keep_archive(world, machine, node))
    if machine.has_second_archive:
        process.spawn(_create_archive(SubscriptionHandler(node), machine, "audit"))
    await process.stopping.wait()
    process.servicer = process.node = None
    node.withdraw_subscribers()
    servicer.end()
    await node.close()


def admit_devices(world, process):
    """Give a running node the rights that the current faults leave the devices."""
    if not (world.plan.has_device_keys and process.node):
        return
    devices = []
    for device in world.plan.devices:
        faults = world.faults[device]
        is_revoked = FaultKind.REVOKED in faults and process.machine is world.plan.revoking_node
        patterns = ["/plant/elsewhere/**" if is_revoked else f"/plant/{device.name}/**"]
        if FaultKind.GRANTED in faults:
            patterns.append("/plant/spare/**")
        devices.append(Device(device.name, Right(tuple(patterns)), Right((ALL_URIS,)), key_of(device)))
    process.node.admit(devices)


def _spec(plan, machine):
    earlier_nodes = plan.nodes[: plan.nodes.index(machine)]
    spec = {"peers": list(map(endpoint_of, earlier_nodes)), "resumePeriod": f"{plan.resume_period}s"}
    if machine.is_in_group:
        spec["listeners"] = {"multicast": {"group": GROUP[0], "port": GROUP[1]}}
    if plan.has_device_keys:
        spec["authentication"] = {"keys": [{"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "shared"}}}]}
    if plan.window_samples:
        conduit = {"window": {"samples": plan.window_samples}}
        spec["conduits"] = [conduit, conduit]
    return ConduitNodeSpec.model_validate(spec)


async def _raise_crash(tasks):
    raise await tasks.crashed()


async def _keep_archive(world, machine, node):
    handler, faults = SubscriptionHandler(node), world.faults[machine]
    while True:
        await _create_archive(handler, machine, "archive")
        world.ledger.deleting_nodes.discard(machine)
        await world.until(lambda: FaultKind.DELETED in faults)
        world.ledger.begin_deletion(machine)
        await _retry(handler.delete, pb.DeleteSubscriptionRequest(name="archive"))
        await world.until(lambda: FaultKind.DELETED not in faults)


async def _create_archive(handler, machine, name):
    overflow = pb.OVERFLOW_DROP_OLDEST if machine.drops_oldest else pb.OVERFLOW_UNSPECIFIED
    await _retry(handler.create, pb.CreateSubscriptionRequest(name=name, uri=VALUES, overflow=overflow))


async def _retry(method, request):
    while True:
        with suppress(ServiceError):
            return await method(request)
        await asyncio.sleep(0.5)
