"""A blocking Redis client for batch jobs, supporting a single server, Sentinel and a cluster.

`Pipeline` replaces redis-py's pipeline, which sends nothing until `execute` and then blocks for all replies. Here a
command is sent immediately and its reply is read later, so the job and Redis work at the same time.
"""

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from itertools import chain
from typing import Any

from hiredis import pack_command
from redis import Redis
from redis.cluster import RedisCluster
from redis.connection import Connection, ConnectionPool
from redis.exceptions import RedisClusterException, RedisError, ResponseError

from forebay.spill.errors import SpillError, SpillUnavailableError
from forebay.spill.redis.address import Deployment, parse_url
from forebay.spill.redis.blocking_cluster import connect_cluster
from forebay.spill.redis.blocking_sentinels import BlockingSentinels
from forebay.spill.redis.cluster_identity import ClusterIdentity
from forebay.spill.redis.connection import tls_arguments
from forebay.spill.redis.replies import Reply, translate_error
from forebay.spill.redis.scripts import Command, with_text
from forebay.spill.settings import TlsFiles

CONNECT_TIMEOUT = 5.0
ANSWER_TIMEOUT = 60.0
"""Seconds to wait for a reply or a failover. It is long because waiting is cheaper than restarting a job."""


Run = Callable[..., Reply]
"""The type of a function that runs one Redis command, reconnecting and following redirections as needed.

The function raises `SpillError`.
"""


class PendingReply:
    """A command that was sent and whose reply is read on demand."""

    def __init__(self, command: tuple[Any, ...], pipeline: Pipeline | None = None) -> None:
        self.command = command
        self._pipeline = pipeline
        self._reply: Reply = None
        self._error: SpillError | None = None

    def result(self) -> Reply:
        """Wait for the reply and return it. Raises `SpillError`."""
        if self._pipeline is not None:
            self._pipeline.wait_for(self)
        if self._error is not None:
            raise self._error
        return self._reply

    @property
    def done(self) -> bool:
        """Whether the command has a reply or has failed."""
        return self._pipeline is None

    def set_result(self, reply: Reply) -> None:
        """Complete with a reply."""
        self._reply, self._pipeline = reply, None

    def fail(self, error: SpillError) -> None:
        """Complete with an error."""
        self._error, self._pipeline = error, None


class Pipeline:
    """A blocking Redis connection on which commands are sent without waiting for earlier replies.

    After any error, including an error reply, the pipeline is no longer used. The failed command and all other pending
    commands are then run again one at a time. If one of those fails, the later ones are failed without being run again,
    because they may depend on it.
    """

    def __init__(self, pool: ConnectionPool, run: Run) -> None:
        self.is_usable = True
        self._pool = pool
        self._run = run
        self._pending: deque[PendingReply] = deque()
        self._acquired: Connection | None = None

    def submit(self, command: tuple[Any, ...]) -> PendingReply:
        """Send a command."""
        pending = PendingReply(command, self)
        self._pending.append(pending)
        try:
            self._connection.send_packed_command([pack_command(command)])  # type: ignore[no-untyped-call]
        except RedisError, OSError:
            self._fall_back()
        return pending

    def wait_for(self, pending: PendingReply) -> None:
        """Read replies until `pending` is complete."""
        while not pending.done:
            try:
                reply = self._connection.read_response(disable_decoding=True)
            except ResponseError:
                self._skip_later_replies()
                self._fall_back()
            except RedisError, OSError:
                self._fall_back()
            else:
                self._pending.popleft().set_result(reply)

    @property
    def _connection(self) -> Connection:
        if self._acquired is None:
            self._acquired = self._pool.get_connection()
        return self._acquired

    def _skip_later_replies(self) -> None:
        """Read and discard the replies to the commands that were sent after one that Redis refused.

        This makes sure that Redis has finished them. Otherwise, they could run later than commands that are sent next
        on another connection.
        """
        with suppress(RedisError, OSError):
            for _ in range(len(self._pending) - 1):
                with suppress(ResponseError):
                    self._connection.read_response(disable_decoding=True)

    def _fall_back(self) -> None:
        self.is_usable = False
        if self._acquired is not None:
            self._acquired.disconnect()  # type: ignore[no-untyped-call]
            self._pool.release(self._acquired)
            self._acquired = None
        error: SpillError | None = None
        while self._pending:
            error = run_unpipelined(self._pending[0], self._run, error)
            self._pending.popleft()


def run_unpipelined(pending: PendingReply, run: Run, error: SpillError | None = None) -> SpillError | None:
    """Run one Redis command on its own, store its reply or error in `pending`, and return any error.

    If `error` is given, an earlier command has failed. The command is then not run, and fails with the same error.
    """
    if error is None:
        try:
            pending.set_result(run(*pending.command))
        except SpillError as failure:
            error = failure
    if error is not None:
        pending.fail(error)
    return error


class BlockingClient:
    """A blocking Redis client that connects on the first command, and reconnects after a failure."""

    def __init__(self, url: str, tls: TlsFiles) -> None:
        """Create a client that is not connected yet. Raises `SpillSettingsError` if the URL is invalid."""
        self._address = parse_url(url)
        self._tls = tls
        self._cluster = ClusterIdentity(self._address.endpoints)
        self._pipelines: dict[ConnectionPool, Pipeline] = {}

    def run(self, *command: Any) -> Reply:
        """Run a command and return its reply. The command may run twice if a reply is lost.

        Raises `SpillUnavailableError`, `SpillFullError`, `SpillCheckError` or `SpillAnswerError`.
        """
        try:
            return self._execute(command)
        except SpillUnavailableError:
            if self._address.deployment not in (Deployment.SENTINEL, Deployment.CLUSTER) or not self._has_server:
                raise
        # The Sentinels may have replaced the server, or the user may have replaced the cluster.
        self._disconnect()
        return self._execute(command)

    def run_script(self, command: Command) -> Reply:
        """Run a Lua script and return its reply. If a Sentinel failover has begun, rerun it on the new master.

        The first run could be lost, because a replaced master keeps accepting writes for about ten seconds and then
        discards them.
        """
        reply = self.run(*with_text(command))
        while self._sentinels and self._sentinels.has_failover_begun():
            self._disconnect()
            reply = self.run(*with_text(command))
        return reply

    def submit(self, key: str, *command: Any) -> PendingReply:
        """Send a command for `key` without waiting for its reply.

        Commands for the keys of one owner run in the order of submission. A command may run twice.
        """
        pipeline = self._pipeline(key)
        if pipeline is not None:
            return pipeline.submit(command)
        pending = PendingReply(command)
        run_unpipelined(pending, self.run)
        return pending

    def close(self) -> None:
        """Close all connections. The next command reconnects."""
        self._disconnect()
        if sentinels := self.__dict__.pop("_sentinels", None):
            sentinels.close()

    def _execute(self, command: tuple[Any, ...]) -> Reply:
        try:
            return self._client.execute_command(*command)  # type: ignore[no-untyped-call]
        except ResponseError as error:
            raise translate_error(error, self._address) from error
        except (RedisError, RedisClusterException, OSError) as error:
            raise SpillUnavailableError(f"{self._address}: {error}") from error

    def _disconnect(self) -> None:
        self._pipelines.clear()
        if client := self.__dict__.pop("_client", None):
            client.close()

    def _pipeline(self, key: str) -> Pipeline | None:
        """Return the command pipeline for the Redis server that holds `key`, opening one if necessary.

        Return None if that server cannot be determined.
        """
        try:
            pool = self._pool(key)
        except RedisError, RedisClusterException, OSError, SpillUnavailableError:
            return None
        pipeline = self._pipelines.get(pool)
        if pipeline is None or not pipeline.is_usable:
            self._pipelines[pool] = pipeline = Pipeline(pool, self.run)
        return pipeline

    def _pool(self, key: str) -> ConnectionPool:
        client = self._client
        if isinstance(client, RedisCluster):
            client = client.get_redis_connection(client.get_node_from_key(key))  # type: ignore[no-untyped-call]
        return client.connection_pool

    @property
    def _has_server(self) -> bool:
        return "_client" in self.__dict__

    @cached_property
    def _sentinels(self) -> BlockingSentinels | None:
        if self._address.deployment is Deployment.SENTINEL:
            return BlockingSentinels(self._address, self._tls, CONNECT_TIMEOUT)
        return None

    @cached_property
    def _client(self) -> Redis | RedisCluster:
        client = self._connect()
        # By default redis-py builds a dictionary for each of millions of entries.
        client.set_response_callback("XRANGE", _flat if isinstance(client, RedisCluster) else _unchanged)
        return client

    def _connect(self) -> Redis | RedisCluster:
        address = self._address
        options: dict[str, Any] = {
            "username": address.username,
            "password": address.password,
            "socket_connect_timeout": CONNECT_TIMEOUT,
            "socket_timeout": ANSWER_TIMEOUT,
            "protocol": 2,
        }
        if address.tls:
            options |= {"ssl": True, **tls_arguments(address, self._tls)}
        if address.deployment is Deployment.CLUSTER:
            return connect_cluster(self._cluster, options)
        options["db"] = address.db
        if self._sentinels:
            return self._sentinels.connect(ANSWER_TIMEOUT, options)
        if address.deployment is Deployment.UNIX:
            return Redis(unix_socket_path=address.path, **options)
        return Redis(*address.endpoints[0], **options)


def _unchanged(reply: Reply, **_: Any) -> Reply:
    return reply


def _flat(reply: Reply, **_: Any) -> Reply:
    """Convert an XRANGE reply that redis-py has parsed into dictionaries back to Redis' raw lists."""
    return [[entry_id, [*chain.from_iterable(fields.items())]] for entry_id, fields in reply]
