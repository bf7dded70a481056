"""Settings and samples for nodes on real loopback sockets."""

from forebay.client.conduit import ConduitNodeSettings

URI = "/field/pump"


def settings(*peers, **options):
    defaults = {"listen": "udp/127.0.0.1:0", "peers": peers, "scout_interval": 0.1, "lease": 60, "close_timeout": 0.1}
    return ConduitNodeSettings(**defaults | options)


def locator_of(node):
    return "udp/{}:{}".format(*node.address)


def numbered(count):
    return [index.to_bytes(4, "big") for index in range(count)]


async def collect(subscription, count):
    found = []
    async for delivery in subscription:
        found += delivery.payloads
        if len(found) >= count:
            return found
    return found
