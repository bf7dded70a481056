"""A running Valkey, and spill clients on it."""

from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from forebay.spill import Kind, LeaseLostError, Spill, SpillSettings, SpillUnavailableError, Spool, SpoolSettings
from support.common.environment import CACHE
from support.common.prerequisites import missing
from support.peers import valkey as valkey_module
from support.peers.valkey import Valkey, run_valkey

REDIS_8 = CACHE / "redis" / "bin" / "redis-server"
FAST_ROTATION = SpoolSettings(rotate_bytes=100, rotate_age=0)
"""Settings that rotate streams at a small size, regardless of age."""


@pytest.fixture(params=["valkey", pytest.param("redis 8", marks=pytest.mark.slow)])
def any_server(request, monkeypatch):
    if request.param == "redis 8":
        if not REDIS_8.exists():
            missing("Redis 8 is not installed: run tests/support/peers/scripts/install-redis.sh")
        monkeypatch.setattr(valkey_module, "get_binary_path", lambda: REDIS_8)


@pytest.fixture
async def valkey() -> AsyncIterator[Valkey]:
    async with run_valkey() as server:
        yield server


@asynccontextmanager
async def connect(url: str, *, ready: bool = True, **settings: object) -> AsyncIterator[Spill]:
    """Yield a new client that closes without releasing its leases, as if its process were killed."""
    settings = {"connect_timeout": 30, "answer_timeout": 30} | settings
    spill = Spill(SpillSettings(url, reconnect_max=0.3, **settings), "outfeed", "uid")  # type: ignore[arg-type]
    try:
        if ready:
            await spill.ready()
        yield spill
    finally:
        await spill.close()


@pytest.fixture
async def clients(valkey: Valkey) -> AsyncIterator[Callable[..., object]]:
    """Yield a factory of Valkey clients, which are closed at teardown."""
    async with AsyncExitStack() as stack:

        async def make(**settings: object) -> Spill:
            return await stack.enter_async_context(connect(valkey.url, **settings))

        yield make


@pytest.fixture
async def spill(valkey: Valkey) -> AsyncIterator[Spill]:
    async with connect(valkey.url) as client:
        yield client


@pytest.fixture
async def spool(spill: Spill) -> Spool:
    """A loaded spool whose streams rotate at 100 bytes, regardless of age."""
    spool = spill.spool("peer", FAST_ROTATION)
    await spool.load()
    return spool


async def contents(spool: Spool) -> dict[Kind, list[bytes]]:
    """Return all entries by stream kind."""
    found: dict[Kind, list[bytes]] = {kind: [] for kind in Kind}
    async for held in spool.iterate(count=7):
        found[held.kind] += [entry.data for entry in held.entries]
    return found


async def drain(spool: Spool, count: int = 10) -> list[bytes]:
    """Read and acknowledge all entries, until nothing can be promoted."""
    drained: list[bytes] = []
    while True:
        if entries := await spool.read(count):
            drained += [entry.data for entry in entries]
            spool.ack([entry.id for entry in entries])
        elif not (await spool.promote(0)).done:
            return drained


async def loaded(spill: Spill, owner: str = "peer") -> Spool:
    spool = spill.spool(owner, FAST_ROTATION)
    await spool.load()
    return spool


async def try_load(spool: Spool) -> bool:
    try:
        await spool.load()
    except SpillUnavailableError, LeaseLostError:
        return False
    return True
