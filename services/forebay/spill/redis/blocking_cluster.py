"""Connects a blocking client to a Redis Cluster, and keeps it away from the nodes of any other."""

from typing import Any

from redis import Redis
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.connection import Connection
from redis.exceptions import ConnectionError as RedisConnectionError
from redis.exceptions import RedisError
from redis.retry import Retry

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.cluster_identity import ClusterIdentity, SlotMap
from forebay.spill.redis.replies import Reply

SECOND_OPINION_SECONDS = 1.0
"""Seconds to wait for a node once another has answered. It is short because each task of a job reconnects."""


def connect_cluster(identity: ClusterIdentity, options: dict[str, Any]) -> RedisCluster:
    """Return a client with these redis-py `options`. Raises `SpillUnavailableError`, or an error of redis-py."""

    def check(connection: Connection) -> None:
        connection.send_command("CLUSTER", "SLOTS")  # type: ignore[no-untyped-call]
        try:
            identity.check(connection.read_response(), Endpoint(connection.host, connection.port))
        except SpillUnavailableError as error:
            # redis-py then fetches the slot map again, from another node.
            raise RedisConnectionError(str(error)) from None

    nodes = [ClusterNode(host, port) for host, port in _find_members(identity, options)]  # type: ignore[no-untyped-call]
    return RedisCluster(startup_nodes=nodes, redis_connect_func=check, **options)


def _find_members(identity: ClusterIdentity, options: dict[str, Any]) -> list[Endpoint]:
    """Decide which cluster the URL stands for, and return its nodes, beginning with those that have just answered."""
    answers: dict[Endpoint, SlotMap] = {}
    problems = []
    nodes = identity.nodes
    hurried = options | {"socket_connect_timeout": SECOND_OPINION_SECONDS, "socket_timeout": SECOND_OPINION_SECONDS}
    for node in nodes:
        try:
            answers[node] = SlotMap.parse(_ask(node, hurried if answers else options), node)
        except (RedisError, OSError, SpillUnavailableError) as error:
            problems.append(f"{node}: {error}")
        if identity.choose(answers, is_final=node == nodes[-1]):
            return list(dict.fromkeys([*answers, *identity.nodes]))
    raise SpillUnavailableError(f"cannot read the cluster's slot map: {'; '.join(problems)}")


def _ask(node: Endpoint, options: dict[str, Any]) -> Reply:
    with Redis(node.host, node.port, retry=Retry(NoBackoff(), 0), **options) as client:
        return client.execute_command("CLUSTER", "SLOTS")
