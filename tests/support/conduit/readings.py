"""JSON readings for durable subscriptions, and the job that packs them."""

import json

from support.spill.packing import compaction_task, run_compaction


def readings(count, first=0):
    numbers = range(first, first + count)
    return [json.dumps({"number": each, "temperature": each * 7 % 40, "status": "ok"}).encode() for each in numbers]


async def pack_node(node, url):
    """Run the job for a ConduitNode, and return its statistics."""
    stats = await run_compaction(compaction_task(url, "conduitnode", node.uids[f"ConduitNode/{node.name}"]))
    assert not stats.failures
    return stats


async def consume(client, count, name="archive"):
    """Read and acknowledge at least `count` samples."""
    samples = []
    async with client.consume(name) as consumer:
        while len(samples) < count:
            deliveries = await consumer.read()
            samples += [sample for each in deliveries for sample in each.samples]
            await consumer.ack(deliveries[-1])
    return samples
