"""Real Valkey servers under Sentinels that fail over only on request."""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial

from redis.exceptions import RedisError

from support.common.eventually import eventually
from support.peers.valkey import SERVICE, Valkey, is_synchronized, new_valkey, run_valkey


class Replicated:
    def __init__(self, servers: list[Valkey], sentinels: list[Valkey]) -> None:
        self.master, *self.replicas = servers
        self.sentinels = sentinels

    @property
    def url(self) -> str:
        return sentinel_url(self.sentinels)

    async def fail_over(self) -> None:
        """Let the last Sentinel promote a replica. The old master still accepts writes afterwards."""
        await self.begin_failover()
        promoted = await eventually(self._promoted)
        self.replicas[self.replicas.index(promoted)] = self.master
        self.master = promoted

    async def begin_failover(self) -> None:
        await eventually(self._request_failover, every=0.2)

    async def rejoin(self) -> None:
        """Make the others follow the master, and discard their own writes, as the Sentinels do after ten seconds."""
        for replica in self.replicas:
            await eventually(partial(self._follows, replica))

    async def _follows(self, replica: Valkey) -> bool:
        with suppress(RedisError):
            await replica.command("REPLICAOF", "127.0.0.1", self.master.port)
            return await is_synchronized(replica)
        return False

    async def _request_failover(self):
        with suppress(RedisError):
            return await self.sentinels[-1].command("SENTINEL", "FAILOVER", SERVICE)

    async def _promoted(self):
        for replica in self.replicas:
            with suppress(RedisError):  # A Sentinel disconnects the clients of the server that it promotes.
                if (await replica.command("INFO", "replication"))["role"] == "master":
                    return replica
        return None

    async def is_known_to(self, sentinel: Valkey) -> bool:
        master = await sentinel.command("SENTINEL MASTER", SERVICE)
        return (master["num-slaves"], master["num-other-sentinels"]) == (len(self.replicas), len(self.sentinels) - 1)


def sentinel_url(sentinels: list[Valkey]) -> str:
    return f"redis+sentinel://{','.join(f'127.0.0.1:{each.port}' for each in sentinels)}/{SERVICE}"


@asynccontextmanager
async def run_sentinel(master: Valkey, epoch: int = 0) -> AsyncIterator[Valkey]:
    async with new_valkey("--sentinel") as sentinel:
        configuration = sentinel.directory / "sentinel.conf"
        configuration.write_text(
            f"sentinel monitor {SERVICE} 127.0.0.1 {master.port} 1\n"
            f"sentinel down-after-milliseconds {SERVICE} 600000\n"
            f"sentinel config-epoch {SERVICE} {epoch}\n"
        )
        sentinel.launch(configuration)
        await eventually(sentinel.answers)
        yield sentinel


@asynccontextmanager
async def run_replicated(*options: object, replicas: int = 1, sentinels: int = 1) -> AsyncIterator[Replicated]:
    async with AsyncExitStack() as stack:
        servers = [await stack.enter_async_context(run_valkey(*options)) for _ in range(1 + replicas)]
        redis = Replicated(servers, [])
        await redis.rejoin()
        redis.sentinels = [await stack.enter_async_context(run_sentinel(redis.master)) for _ in range(sentinels)]
        for sentinel in redis.sentinels:
            await eventually(partial(redis.is_known_to, sentinel), every=0.1)
        yield redis
