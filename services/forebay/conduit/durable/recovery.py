"""Finds the durable subscriptions and retained samples that a node stored in Redis before a restart.

The search includes data that was stored while the node's ConduitNode resource had a different Kubernetes UID.
"""

from typing import NamedTuple

from forebay.conduit.durable.formats import SubscriptionId, decode_delivery, retained_owner
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import Spill, SpillAnswerError


class Recovered(NamedTuple):
    """The durable subscriptions and retained samples that a node stored in Redis before it restarted.

    The data may be stored under different Kubernetes UIDs of the node's resource. Each item therefore comes with the
    Redis client (`Spill`) that can access it.
    """

    subscriptions: list[tuple[Spill, SubscriptionId]]
    retained_in: Spill
    retained: list[pb.Delivery]
    problem: str = ""
    """The reason that the retained samples cannot be read, or ""."""


async def recover(spill: Spill, node: str) -> Recovered:
    """Find a node's durable subscriptions in Redis, and read the samples kept for late subscribers.

    This takes no lease, so it need not wait for the leases of a killed process to expire. Raises `SpillError`.
    """
    subscriptions: list[tuple[Spill, SubscriptionId]] = []
    retained_in = None
    await spill.ready()
    for client in (spill, *await spill.predecessors()):
        await client.ready()
        owners = await client.owners()
        subscriptions += [(client, found) for owner in owners if (found := SubscriptionId.parse(node, owner))]
        if retained_in is None and retained_owner(node) in owners:
            retained_in = client
    if retained_in is None:
        return Recovered(subscriptions, spill, [])
    try:
        values = await retained_in.peek(retained_owner(node))
        return Recovered(subscriptions, retained_in, [decode_delivery(value) for value in values])
    except SpillAnswerError as error:
        return Recovered(subscriptions, retained_in, [], str(error))
