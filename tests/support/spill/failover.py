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
        return self.url_of(self.sentinels)

    def url_of(self, sentinels: list[Valkey]) -> str:
        return f"redis+sentinel://{','.join(f'127.0.0.1:{each.port}' for each in sentinels)}/{SERVICE}"

    async def fail_over(self) -> None:
        """Let the last Sentinel promote a replica. The old master still accepts writes afterwards."""
        await eventually(self._request_failover, every=0.2)
        promoted = await eventually(self._promoted)
        self.replicas[self.replicas.index(promoted)] = self.master
        self.master = promoted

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


@asynccontextmanager
async def run_replicated(*options: object, replicas: int = 1, sentinels: int = 1) -> AsyncIterator[Replicated]:
    async with AsyncExitStack() as stack:
        servers = [await stack.enter_async_context(run_valkey(*options)) for _ in range(1 + replicas)]
        watchers = [await stack.enter_async_context(new_valkey("--sentinel")) for _ in range(sentinels)]
        redis = Replicated(servers, watchers)
        await redis.rejoin()
        for sentinel in watchers:
            configuration = sentinel.directory / "sentinel.conf"
            configuration.write_text(
                f"sentinel monitor {SERVICE} 127.0.0.1 {redis.master.port} 1\n"
                f"sentinel down-after-milliseconds {SERVICE} 600000\n"
            )
            sentinel.launch(configuration)
        for sentinel in watchers:
            await eventually(sentinel.answers)
            await eventually(partial(redis.is_known_to, sentinel), every=0.1)
        yield redis
