"""Helpers that wait for the state that a service reports."""

from forebay.common.errors import UnavailableError
from support.common.eventually import eventually


def numbered(count, first=0):
    return [index.to_bytes(4, "big") for index in range(first, first + count)]


async def collect(subscription, count):
    """Return the first samples of a subscription on a service or an edge node."""
    found = []
    async for delivery in subscription:
        found += getattr(delivery, "samples", None) or getattr(delivery, "payloads", [])
        if len(found) >= count:
            return found
    return found


async def wait_for_declaration(server, kind, uri, others=True):
    """Wait until a service knows of a declaration of its peers, or of its own."""

    async def known():
        async with server.client() as client:
            own = (await client.node()).peer_id
            found = [each async for each in client.declarations(uri, kind=kind)]
        return [each for each in found if (each.peer_id != own) == others]

    return await eventually(known)


async def wait_for_peers(server, count):
    """Wait until a service has `count` sessions."""

    async def connected():
        async with server.client() as client:
            found = (await client.node()).peers
        return found if len(found) == count else None

    return await eventually(connected)


async def wait_for_recovery(client):
    """Wait until a service has read its durable subscriptions. If Redis is slow, it is ready before that."""

    async def listed():
        try:
            await client.subscriptions()
        except UnavailableError:
            return False
        return True

    await eventually(listed)


def has_remote_subscriber(node):
    """Return whether an edge node knows of a peer's subscriber."""
    return any(each.peer_id and each.kind.value == "subscriber" for each in node.participant.known())
