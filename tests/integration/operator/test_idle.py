"""An operator with nothing to do writes nothing."""

import asyncio
from difflib import unified_diff

import pytest
import yaml

from support.common.eventually import eventually
from support.kube.client import Body
from support.kube.operator_namespace import API, QUICKSTART, OperatorNamespace, read_manifests

pytestmark = pytest.mark.long("an idle period in real time")

QUIET_SECONDS = 60
CHECKED_KINDS = (
    *("Spill", "Outfeed", "Peerfeed", "StatefulSet", "Service", "Secret", "ServiceAccount", "PodDisruptionBudget"),
    *("NetworkPolicy", "Pod", "Job", "PersistentVolumeClaim", "Event"),
)
"""Kinds whose objects must not change. Leases and Events about other controllers' objects may."""
Objects = dict[str, Body]


async def objects(cluster: OperatorNamespace) -> Objects:
    """Return every object of both namespaces, by kind, namespace and name."""
    return {
        f"{kind} {namespace}/{body['metadata']['name']}": body
        for kind in CHECKED_KINDS
        for namespace in (cluster.namespace, cluster.system)
        for body in filter(is_relevant, await cluster.client.list(kind, namespace))
    }


def is_relevant(body: Body) -> bool:
    """Return False for Events that Kubernetes controllers write about their own objects."""
    about = body.get("involvedObject", {})
    return not about or about.get("apiVersion") == API


def changes(before: Objects, after: Objects) -> str:
    """Return a diff of the objects that were written, created or deleted. Every write changes the resourceVersion."""
    lines = []
    for name in sorted(before | after):
        if before.get(name) != after.get(name):
            old, new = (yaml.safe_dump(each.get(name)).splitlines() for each in (before, after))
            lines += unified_diff(old, new, name, name, lineterm="")
    return "\n".join(lines)


def idle_quickstart() -> list[Body]:
    """Return the quick start without the connection attempt that a Peerfeed makes at startup.

    That attempt ends after everything is Ready. A poll that falls into it changes the statuses, and the Outfeed's
    throttled `peers` then follows a minute later.
    """
    bodies = read_manifests(QUICKSTART)
    for body in bodies:
        if body["kind"] == "Peerfeed":
            body["spec"]["connections"] = {"initial": 0}
    return bodies


async def has_final_statuses(cluster: OperatorNamespace) -> bool:
    """Assert that no throttled field awaits its write, which may come a minute after the previous one."""
    expected = {
        ("Spill", "main"): {"backlog": 0, "serviceCount": 3},
        ("Outfeed", "hub"): {"backlog": 0, "peers": "2/2"},
        **{("Outfeed", name): {"backlog": 0, "peers": "0/0"} for name in ("east", "west")},
        **{("Peerfeed", name): {"backlog": 0, "connections": 0} for name in ("east", "west")},
    }
    for (kind, name), fields in expected.items():
        status = (await cluster.client.get(kind, cluster.namespace, name))["status"]
        assert {field: status.get(field) for field in fields} == fields, f"{kind} {name}"
    return True


async def settled(cluster: OperatorNamespace) -> Objects:
    """Return the objects once the statuses are final, and the Events and other controllers have followed."""
    await eventually(lambda: has_final_statuses(cluster), within=240, every=0.5)
    after = await objects(cluster)
    for _ in range(30):
        await asyncio.sleep(5)
        before, after = after, await objects(cluster)
        if after == before:
            return after
    raise AssertionError(f"it never came to rest:\n{changes(before, after)}")


@pytest.mark.timeout(900)
async def test_idle_operator_modifies_no_objects(cluster: OperatorNamespace, scale: int):
    await cluster.apply(*idle_quickstart())
    await cluster.until_ready()
    before = await settled(cluster)
    await asyncio.sleep(QUIET_SECONDS if scale == 1 else 300)
    changed = changes(before, await objects(cluster))
    assert not changed, f"objects were modified:\n{changed}"
