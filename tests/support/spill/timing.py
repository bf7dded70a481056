"""Time limits that are short only for the step that waits for them, so that a stall cannot fail another step."""

from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import asynccontextmanager, contextmanager

from forebay.spill import Spill
from support.common.eventually import eventually
from support.peers.valkey import SERVICE, Cluster, Sentinels, Valkey, run_cluster, run_sentinels
from support.spill.damage import on_keys

STEADY_MS = 15_000


@contextmanager
def overridden(spill: Spill, **settings: float) -> Iterator[None]:
    """Change the settings in place, because open sessions read them for each command.

    `lease_ttl` applies to the owners created in the block; renewals keep the interval of the original setting.
    """

    def assign(values: dict[str, float]) -> None:
        for name, value in values.items():
            object.__setattr__(spill._settings, name, value)

    before = {name: getattr(spill._settings, name) for name in settings}
    assign(settings)
    try:
        yield
    finally:
        assign(before)


async def expire_leases(valkey: Valkey, seconds: float) -> None:
    """Make all leases expire after so many seconds by the clock of Redis."""
    now, micros = await valkey.command("TIME")
    await on_keys(valkey, "*:meta", "HSET", "expires", round((now + seconds) * 1000 + micros / 1000))


async def set_node_timeout(nodes: Iterable[Valkey], milliseconds: int) -> None:
    for node in nodes:
        await node.command("CONFIG", "SET", "cluster-node-timeout", milliseconds)


@asynccontextmanager
async def steady_cluster(replicas: int = 0) -> AsyncIterator[Cluster]:
    """A cluster that does not take a stalled node for a lost one."""
    async with run_cluster(replicas=replicas) as cluster:
        await set_node_timeout(cluster.nodes, STEADY_MS)
        await eventually(cluster.whole)
        yield cluster


async def set_down_after(sentinels: Sentinels, milliseconds: int) -> None:
    await sentinels.sentinel.command("SENTINEL", "SET", SERVICE, "down-after-milliseconds", milliseconds)


@asynccontextmanager
async def steady_sentinels() -> AsyncIterator[Sentinels]:
    """A Sentinel that does not take a stalled master for a lost one."""
    async with run_sentinels() as sentinels:
        await set_down_after(sentinels, STEADY_MS)
        yield sentinels
