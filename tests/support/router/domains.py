"""Networks of routers in one domain or in several linked domains."""

from contextlib import AsyncExitStack, asynccontextmanager
from random import Random

from forebay.common.backoff import BackoffSettings
from forebay.router.links.settings import LinkSettings, LinksSettings
from forebay.router.links.window import RetrySettings
from forebay.router.settings import RouterSettings
from support.common.eventually import eventually
from support.common.ports import free_port
from support.router.routers import HEARTBEAT, Router

RETRY = RetrySettings(attempts=120, interval=0.5)
"""Enough retries for a slow link."""
BACKOFF = BackoffSettings(0.05, 0.3)


def inject_loss(endpoint, fraction):
    """Make an endpoint drop a fraction of its outgoing datagrams."""
    random, send = Random(1), endpoint.transmit
    endpoint.transmit = lambda to, datagrams: send(to, [each for each in datagrams if random.random() >= fraction])


class RouterNetwork:
    """Routers by name."""

    def __init__(self):
        self.routers: dict[str, Router] = {}

    def __getitem__(self, name):
        return self.routers[name]

    def address(self, name):
        return self.routers[name].address

    async def knows(self, router, *threads):
        """Wait until a router knows threads of its domain."""
        await eventually(lambda: set(threads) <= set(self[router].switch.registry.entries))

    async def reaches(self, router, *domains):
        """Wait until a router has routes to the domains."""
        await eventually(lambda: set(domains) <= set(self[router].switch.routes))


@asynccontextmanager
async def router_network(domains, links=(), udp_loss=None, **settings):
    """Run routers `domain-0`, `domain-1`, ... for each entry of `domains`, e.g. `{"east": 3, "west": 1}`.

    Routers in a domain are fully meshed. `links` adds (dialer, target) pairs or (dialer, target, cost) triples. With
    `udp_loss`, these links use UDP and drop that fraction of datagrams.
    """
    network = RouterNetwork()
    names = {f"{domain}-{number}": domain for domain, count in domains.items() for number in range(count)}
    ports = {name: free_port() for name in names}
    udp = udp_loss is not None
    for name, domain in names.items():
        peers = [
            f"127.0.0.1:{ports[other]}"
            for other, other_domain in names.items()
            if other_domain == domain and other != name
        ]
        calls = [
            LinkSettings(f"{caller}-{called}", [f"127.0.0.1:{ports[called]}"], udp, *cost)
            for caller, called, *cost in links
            if caller == name
        ]
        # Over UDP only heartbeats reveal that a session has ended.
        options = {"grace": 0.0, "heartbeat": 1.0 if udp else HEARTBEAT} | settings
        network.routers[name] = Router(
            RouterSettings(router=name, domain=domain, **options),
            LinksSettings(
                peers=peers,
                links=calls,
                retry=RETRY,
                backoff=BACKOFF,
                udp_listen=f"127.0.0.1:{ports[name]}" if udp else "",
                key=b"secret",
            ),
            ports[name],
        )
    async with AsyncExitStack() as stack:
        for router in network.routers.values():
            await router.start()
            stack.push_async_callback(router.stop)
            if udp:
                inject_loss(router.node.udp, udp_loss)
        for name, domain in names.items():
            others = sum(each == domain for each in names.values()) - 1
            await eventually(lambda name=name, others=others: len(network[name].switch.peers) == others)
        yield network
