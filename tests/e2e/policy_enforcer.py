"""A stand-in for a network plugin that enforces NetworkPolicies, inside the test cluster's own network namespace."""

import re
import socket
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from e2e.cluster import Cluster
from support.common.prerequisites import missing
from support.kube.policy_rules import TABLE, pods_of, ruleset

NODE_NETWORK = Path("/run/netns/forebay-cluster")
STEP_SECONDS = 1.0
PROTOCOLS = {socket.IPPROTO_TCP: "tcp", socket.IPPROTO_UDP: "udp"}


def on_node(*command: str, stdin: str = "") -> str:
    """Run a program in the network namespace of the node."""
    result = subprocess.run(
        ["nsenter", f"--net={NODE_NETWORK}", *command], input=stdin, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr
    return result.stdout


def require_test_cluster(cluster: Cluster) -> None:
    """Skip the test unless the cluster is the one that tests/cluster/up.sh has started on this machine."""
    addresses = cluster("get", "nodes", "-o", "jsonpath={.items[0].status.addresses[0].address}")
    if not NODE_NETWORK.exists() or f" {addresses}/" not in on_node("ip", "address"):
        missing("needs the cluster of `make cluster`")


@contextmanager
def enforced_policies(cluster: Cluster) -> Iterator[None]:
    """Enforce the policies of all namespaces, and follow their changes and those of the pods."""
    require_test_cluster(cluster)
    stop = threading.Event()
    with ThreadPoolExecutor(1) as executor:
        following = executor.submit(_follow, cluster, stop)
        try:
            yield
        finally:
            stop.set()
            following.result()


def _follow(cluster: Cluster, stop: threading.Event) -> None:
    loaded = ""
    try:
        while not stop.is_set():
            if (wanted := _current_ruleset(cluster)) != loaded:
                on_node("nft", "-f", "-", stdin=wanted)
                loaded = wanted
            stop.wait(STEP_SECONDS)
    finally:
        if loaded:
            on_node("nft", f"delete table {TABLE}")


def _current_ruleset(cluster: Cluster) -> str:
    pods, policies = [], []
    for namespace in cluster.api.namespaces():
        name = namespace["metadata"]["name"]
        pods += pods_of(namespace, cluster.items("pods", name))
        policies += cluster.items("networkpolicies", name)
    return ruleset(pods, policies)


@contextmanager
def delivered_from(ip: str) -> Iterator[set[str]]:
    """Yield a set that, after the block, has the PROTOCOL/IP/PORT of each packet of a pod that has passed the policies.

    A client could not tell that for UDP, because a server need not answer.
    """
    table = "ip forebay-deliveries"
    targets = "set targets { type inet_proto . ipv4_addr . inet_service; flags dynamic; }"
    record = f"ip saddr {ip} add @targets {{ meta l4proto . ip daddr . th dport }}"
    chain = f"chain record {{ type filter hook postrouting priority 0; {record}; }}"
    on_node("nft", "-f", "-", stdin=f"table {table} {{\n{targets}\n{chain}\n}}\n")
    delivered: set[str] = set()
    try:
        yield delivered
        listed = on_node("nft", "--numeric-protocol", f"list set {table} targets")
        for protocol, address, port in re.findall(r"(\d+) \. ([\d.]+) \. (\d+)", listed):
            delivered.add(f"{PROTOCOLS[int(protocol)]}/{address}/{port}")
    finally:
        on_node("nft", f"delete table {table}")
