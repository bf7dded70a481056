"""A node that stops reporting, and the remedy in the condition. The node is a fake: an object without a kubelet."""

import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from e2e.cluster import Cluster, until
from e2e.namespace import ClusterNamespace, condition
from e2e.policy_enforcer import require_test_cluster
from e2e.release import Release

pytestmark = pytest.mark.extended

NAMESPACES = ["forebay-e2e-lost-node"]
NODE, POD = "forebay-e2e-lost", "chat-router-0"
ON_NODE = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": [NODE]}]}
POD_OPTIONS = {
    "affinity": {
        "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": ON_NODE}]}
    }
}


@pytest.fixture
def node(release: Release, cluster: Cluster) -> Iterator[None]:
    """A ready node without heartbeats. It joins after the operator has started, which must not run on it."""
    require_test_cluster(cluster)
    room = {"cpu": "64", "memory": "256Gi", "pods": "10"}
    status = {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}
    body = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE}, "status": status}
    cluster("create", "-f", "-", stdin=json.dumps(body))
    try:
        until(lambda: not cluster.json("get", "node", NODE)["spec"].get("taints"))
        yield
    finally:
        cluster("delete", "node", NODE)


@pytest.mark.usefixtures("node")
def test_command_in_the_condition_moves_a_pod_from_its_lost_node(cluster: Cluster, tmp_path: Path):
    namespace = ClusterNamespace(cluster, NAMESPACES[0], tmp_path)
    metadata = {"name": "chat"}
    namespace.apply(
        {"apiVersion": "forebay.dev/v1alpha1", "kind": "Router", "metadata": metadata, "spec": {"pod": POD_OPTIONS}}
    )
    assert until(lambda: namespace.get("pod", POD)["spec"].get("nodeName")) == NODE
    running = {
        "phase": "Running",
        "conditions": [{"type": each, "status": "True"} for each in ("Ready", "ContainersReady")],
    }
    cluster(
        "patch", "pod", POD, "-n", namespace.namespace, "--subresource=status", "-p", json.dumps({"status": running})
    )
    before = namespace.pods()[POD]

    until(lambda: condition(namespace.get("router", "chat"), "Ready").get("reason") == "NodeLost")
    assert namespace.pods()[POD] == before

    [remedy] = re.findall(r"`kubectl (.+?)`", condition(namespace.get("router", "chat"), "Ready")["message"])
    cluster(*shlex.split(remedy))
    until(lambda: namespace.pod_ready(POD, other_than=before))
    namespace.until_ready()
