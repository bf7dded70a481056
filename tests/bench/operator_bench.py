"""The operator with many Peerfeeds at once, with a Store that many teams share, and idle (root).

A real API server with its controllers; pods are run by the tests' stand-in for a node. Requests are counted in the API
server's audit log. SCALE=10 selects the full size.
"""

import argparse
import asyncio
import json
import os
import sys
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[1]))

from bench.common import MIB, scratch_directory
from bench.shared_store import Population, SharedStore
from support.common.eventually import eventually
from support.common.network_namespace import isolate_network
from support.kube import pod_network
from support.kube.apiserver import ApiServer, missing_prerequisites
from support.kube.client import KubeClient
from support.kube.operator_namespace import (
    OperatorNamespace,
    is_ready,
    outfeed_with_spill,
    peerfeed,
    resource,
    secret,
    start_node,
    store_manifest,
)

SCALE = int(os.environ.get("SCALE", "1"))
PEERS = 50 * SCALE
ROWS = ("peerfeeds", "teams", "idle")
IDLE_USERS = 10, 100 * SCALE
IDLE_SECONDS = 120
"""A multiple of the periods of the verification and of the watches."""
GOAL_SECONDS, GOAL_REQUESTS, GOAL_MIB = 60, 6, 200
WRITERS = 32


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=ROWS)
    parser.add_argument(
        "--size",
        type=float,
        default=SCALE / 10,
        help="1 is 200 namespaces, 10,000 queues, 1,000 users and 100,000 device passwords",
    )
    parser.add_argument("--roles-only", action="store_true", help="watch each namespace, instead of using clusterWide")
    options = parser.parse_args()
    if reason := missing_prerequisites() or pod_network.missing_network_prerequisites():
        sys.exit(reason)
    isolate_network()

    async def measure_teams(cluster: OperatorNamespace) -> None:
        await SharedStore(cluster, Population.of(options.size), line).measure(cluster_wide=not options.roles_only)

    for row in options.rows:
        await on_new_cluster({"peerfeeds": measure_peerfeeds, "teams": measure_teams, "idle": measure_idle}[row])


async def on_new_cluster(measure: Callable[[OperatorNamespace], Awaitable[None]]) -> None:
    with scratch_directory() as directory:
        server = ApiServer(directory)
        try:
            server.start()
            node = start_node(server, directory)
            try:
                async with KubeClient(server.admin) as client:
                    await measure(OperatorNamespace(server, directory, client))
            finally:
                node.stop()
        finally:
            server.stop()


async def measure_peerfeeds(cluster: OperatorNamespace) -> None:
    """Print one line per measurement."""
    cluster.install()
    cluster.operator.start()
    try:
        await cluster.apply(*outfeed_with_spill())
        await cluster.until_ready()
        before = requests(cluster)
        seconds = await timed(cluster)
        print(f"  operator_requests {json.dumps(requests_by_verb(cluster))}")
        line("operator_ready_seconds", seconds, GOAL_SECONDS)
        line("operator_requests_a_resource", (requests(cluster) - before) / PEERS, GOAL_REQUESTS)
        line("operator_rss_mib", cluster.operator.resident() / MIB, GOAL_MIB)
    finally:
        cluster.operator.kill()


async def measure_idle(cluster: OperatorNamespace) -> None:
    """Compare the requests of an idle operator with few and with many users, each of which has a Secret."""
    cluster.install()
    cluster.operator.start()
    try:
        await cluster.apply(store_manifest())
        await cluster.until_ready()
        counts = []
        for users in IDLE_USERS:
            for number in range(users):
                name = f"user-{number}"
                source = {"secretRef": {"name": name, "key": "password"}}
                user = resource("StoreUser", name, storeRef={"name": "shop"}, passwordFrom=source)
                await cluster.apply(secret(name, password=name), user)
            await eventually(lambda: all_ready(cluster, "StoreUser"), within=900, every=5)
            before = requests(cluster)
            await asyncio.sleep(IDLE_SECONDS)
            counts.append(requests(cluster) - before)
            print(f"  {users} users: {counts[-1]} requests in {IDLE_SECONDS} s", flush=True)
        line("operator_idle_requests_ratio", counts[-1] / counts[0], 2)
    finally:
        cluster.operator.kill()


def line(name: str, value: float, goal: float) -> None:
    print(f"{name} ours={value:.1f} goal={goal}", flush=True)


async def timed(cluster: OperatorNamespace) -> float:
    """Return the seconds from the first apply until all Peerfeeds are Ready."""
    started = time.perf_counter()
    slots = asyncio.Semaphore(WRITERS)

    async def apply(number: int) -> None:
        async with slots:
            await cluster.apply(peerfeed(f"peer-{number}"))

    await asyncio.gather(*map(apply, range(PEERS)))
    print(f"  applied after {time.perf_counter() - started:.1f} s", flush=True)
    await eventually(lambda: all_ready(cluster, "Peerfeed"), within=600, every=0.2)
    return time.perf_counter() - started


async def all_ready(cluster: OperatorNamespace, kind: str) -> bool:
    return all(map(is_ready, await cluster.client.list(kind, cluster.namespace)))


def requests(cluster: OperatorNamespace) -> int:
    """Count the requests of the operator's service account."""
    return sum(requests_by_verb(cluster).values())


def requests_by_verb(cluster: OperatorNamespace) -> dict[str, int]:
    """Count the operator's requests by verb and resource."""
    user = f"system:serviceaccount:{cluster.system}:forebay"
    found: dict[str, int] = {}
    with cluster.server.audit_log.open() as log:
        for text in log:
            event = json.loads(text)
            if event["user"]["username"] == user:
                key = f"{event['verb']} {event.get('objectRef', {}).get('resource', '-')}"
                found[key] = found.get(key, 0) + 1
    return found


if __name__ == "__main__":
    asyncio.run(main())
