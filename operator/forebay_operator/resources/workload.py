"""Builds StatefulSets, their volume claims and PodDisruptionBudgets."""

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body
from forebay_operator.resources.body import non_empty, quantity
from forebay_operator.resources.labels import selector
from forebay_operator.resources.ownership import owned

VOLUME = "data"
"""The name of a StatefulSet's volume claim template, which is also the prefix of its claims' names."""


def stateful_set(
    owner: Resource,
    role: str,
    name: str,
    *,
    service: str,
    template: Body,
    storage: int,
    storage_class: str,
    replicas: int = 1,
) -> Body:
    """Build a StatefulSet. Each pod gets a volume of `storage` bytes that outlives the resource; none if 0."""
    spec: Body = {
        "replicas": replicas,
        "serviceName": service,
        # OrderedReady never replaces a pod that is not ready: a wrong image would never be replaced.
        "podManagementPolicy": "Parallel",
        "updateStrategy": {"type": "RollingUpdate"},
        "selector": {"matchLabels": selector(owner, role)},
        "template": template,
    }
    if storage:
        spec["persistentVolumeClaimRetentionPolicy"] = {"whenDeleted": "Retain", "whenScaled": "Retain"}
        spec["volumeClaimTemplates"] = [claim_template(storage, storage_class)]
    return owned(owner, role, "apps/v1", "StatefulSet", name, spec=spec)


def claim_template(storage: int, storage_class: str) -> Body:
    """Build the volume claim template."""
    return {
        "metadata": {"name": VOLUME},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": quantity(storage)}},
            **non_empty(storageClassName=storage_class),
        },
    }


def claim(stateful_set: str, ordinal: int) -> str:
    """Return the name of the PersistentVolumeClaim of one pod of a StatefulSet."""
    return f"{VOLUME}-{stateful_set}-{ordinal}"


def disruption_budget(owner: Resource, role: str, name: str) -> Body:
    """Build a PodDisruptionBudget that allows one eviction at a time. Unready pods can always be evicted.

    In a Store with mirrors, a pod is ready only while it is in sync, so a node drain waits for replication to catch up.
    A service with a single pod can be evicted too. A stricter budget would block every drain and protect nothing,
    because an eviction shuts the pod down gracefully, and any data on its persistent volume is kept.
    """
    spec = {
        "maxUnavailable": 1,
        "unhealthyPodEvictionPolicy": "AlwaysAllow",
        "selector": {"matchLabels": selector(owner, role)},
    }
    return owned(owner, role, "policy/v1", "PodDisruptionBudget", name, spec=spec)
