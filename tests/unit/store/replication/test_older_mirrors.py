"""Ordering keys and deduplication windows are refused while a mirror's release would ignore them."""

import asyncio
import json

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FailedPreconditionError
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker.session import Session
from support.store.simulation.world import scenario


async def downgrade(world, old):
    primary, mirror = world.primary, old.process.pod.mirror
    inventory = mirror._inventory

    def older_inventory(replica):
        answer = inventory(replica)
        answer.ClearField("applies_keys_and_windows")
        return answer

    mirror._inventory = older_inventory
    primary.context.run(primary.pod.primary.in_sync.links[old.name].fail, "the mirror is replaced")
    await world.until(lambda: primary.pod.primary.connector.older_mirrors)


@pytest.mark.parametrize(
    ("fields", "arguments"),
    [
        ({"orderingKey": "address"}, {"x-ordering-key": "address"}),
        ({"deduplicationWindow": "1m"}, {"x-deduplication-window": 60_000}),
    ],
)
@scenario
async def test_setting_is_refused_until_the_last_mirror_is_upgraded(world, fields, arguments):
    primary, old = world.primary, world.mirrors()[0]
    primary.service.on_data_changed = primary.configure

    async def declare():
        declaration = pb.QueueDeclaration(name="declared", durable=True, arguments=json.dumps(arguments))
        try:
            await Session(primary.service._serving.broker, UNRESTRICTED).declare_queue(declaration)
        except FailedPreconditionError as error:
            return error.message
        return "declared"

    await downgrade(world, old)
    world.queues["new"] = fields
    world.configure()
    await asyncio.sleep(5)
    plan = await world.on(primary, primary.service.plan(primary.node.document))
    (violation,) = (each for result in plan.results for each in result.violations)
    assert violation.field == f"spec.{next(iter(fields))}"
    assert old.name in violation.description
    assert "new" not in primary.hub.router.queues
    assert await world.on(primary, declare()) == f"{next(iter(arguments))} {violation.description}"

    old.kill()
    await asyncio.sleep(5)
    assert "new" not in primary.hub.router.queues
    old.start()
    await world.until(lambda: "new" in primary.hub.router.queues)
    assert await world.on(primary, declare()) == "declared"


@scenario
async def test_store_reports_a_setting_from_before_an_older_mirror_connected(world):
    primary, old = world.primary, world.mirrors()[0]

    def reported():
        return [each.message for each in primary.service.degradations() if each.reason == "MirrorOlder"]

    arguments = json.dumps({"x-deduplication-window": 60_000})
    session = Session(primary.service._serving.broker, UNRESTRICTED)
    await world.on(primary, session.declare_queue(pb.QueueDeclaration(name="early", durable=True, arguments=arguments)))
    assert not reported()
    await downgrade(world, old)
    (message,) = reported()
    assert f"deduplicationWindow of queue 'early' would be ignored after a failover to {old.name}" in message

    old.kill()
    old.start()
    await world.until(lambda: not reported())
