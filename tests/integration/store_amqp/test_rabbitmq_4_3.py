"""Retries in a Store with the settings that an import of RabbitMQ 4.3 writes."""

import json

import pytest

from forebay.migration.rabbitmq.convert import convert_definitions
from support.common.eventually import eventually

QUORUM = {"x-queue-type": "quorum"}


async def queue_with_a_job(server, connect, version, arguments):
    imported = convert_definitions(json.dumps({"rabbit_version": version, "queues": []}), "main")
    server.spec["queueDefaults"] = next(iter(imported.manifests.values()))["spec"]["queueDefaults"]
    await server.applied()
    channel = connect(server)
    channel.queue_declare("jobs", durable=True, arguments=arguments)
    channel.basic_publish("", "jobs", b"job")
    return channel


@pytest.mark.quick("4.3.5-arguments2-31")
@pytest.mark.parametrize(
    ("version", "arguments", "expected"),
    [
        ("4.3.5", QUORUM, 30 + 21),
        ("4.3.5", QUORUM | {"x-delivery-limit": 2}, 30 + 3),
        ("4.3.5", QUORUM | {"x-delivery-limit": 0}, 30 + 1),
        ("4.2.5", QUORUM, 21),
    ],
)
async def test_only_rejections_count_toward_the_delivery_limit_since_4_3(server, connect, version, arguments, expected):
    channel = await queue_with_a_job(server, connect, version, arguments)
    deliveries = 0
    while deliveries < 100 and (method := channel.basic_get("jobs")[0]):
        deliveries += 1
        assert method.redelivered == (deliveries > 1 and arguments.get("x-delivery-limit") != 0)
        if deliveries == 2:
            channel.basic_recover(requeue=True)
        else:
            (channel.basic_nack if deliveries <= 30 else channel.basic_reject)(method.delivery_tag, requeue=True)
    assert deliveries == expected


@pytest.mark.quick("failed-basic_reject")
@pytest.mark.parametrize(
    ("kind", "requeue"), [("all", "basic_nack"), ("failed", "basic_reject"), ("returned", "basic_nack")]
)
async def test_delayed_retry_holds_a_requeued_job_back(server, connect, kind, requeue):
    arguments = QUORUM | {"x-delayed-retry-type": kind, "x-delayed-retry-min": 3_600_000}
    channel = await queue_with_a_job(server, connect, "4.3.5", arguments)
    getattr(channel, requeue)(channel.basic_get("jobs")[0].delivery_tag, requeue=True)
    async with server.client() as client:

        async def is_delayed():
            return (await client.queue("jobs")).status.delayed == 1

        await eventually(is_delayed)
