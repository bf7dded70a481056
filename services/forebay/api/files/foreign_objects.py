"""Decides whether a manifest belongs to another program, and can therefore be skipped.

`forebay apply` removes a queue from service if the files omit it. A Forebay resource with a typo must therefore cause
an error, and not be skipped. A manifest whose kind is not in `CLUSTER_KINDS` is never skipped in these cases:

- Its `apiVersion` or `kind` is missing, or its API group resembles Forebay's.
- Its kind resembles Secret or one of Forebay's kinds, and its API group is not that of a custom resource.
- Its kind is one of Forebay's, and no other program is likely to use that name.
"""

from collections.abc import Iterable
from difflib import get_close_matches

from forebay.api.kinds import GROUP, RESOURCE_KINDS

SHARED_KINDS = ("Forwarder", "Router", "Shovel", "Store")
"""Names of Forebay's kinds that other programs use too. For example, RabbitMQ's operator also has a Shovel."""
CLUSTER_KINDS = (
    "ClusterRole",
    "ClusterRoleBinding",
    "ConfigMap",
    "CronJob",
    "DaemonSet",
    "Deployment",
    "HorizontalPodAutoscaler",
    "Ingress",
    "Job",
    "LimitRange",
    "Namespace",
    "NetworkPolicy",
    "PersistentVolumeClaim",
    "Pod",
    "PodDisruptionBudget",
    "ResourceQuota",
    "Role",
    "RoleBinding",
    "ScaledObject",
    "Service",
    "ServiceAccount",
    "StatefulSet",
    "StorageClass",
)
"""Kubernetes kinds that are ignored in manifest files, even if their `apiVersion` is invalid."""


def is_foreign(value: object) -> bool:
    """Return whether a manifest clearly belongs to a program other than Forebay, so it can be skipped.

    The result is false for a Secret, because Forebay reads Secrets.
    """
    if not isinstance(value, dict):
        return False
    version = value.get("apiVersion")
    kind = value.get("kind")
    if kind in CLUSTER_KINDS:
        return True
    if not (isinstance(version, str) and isinstance(kind, str) and version and kind):
        return False
    group = version.partition("/")[0]
    if group == GROUP or _resembles(group, [GROUP, "forebay"]):
        return False
    if "." not in group:
        return not _resembles(kind, [*RESOURCE_KINDS, "Secret"])
    if kind in SHARED_KINDS:
        return "forebay" not in group.lower()
    return kind not in RESOURCE_KINDS


def is_mistyped_list(value: object) -> bool:
    """Return whether a document looks like a List of Forebay resources or Secrets, but has a wrong `kind`.

    Such a document would be skipped as another program's object, and its `items` would be ignored.
    """
    if not isinstance(value, dict) or "items" not in value or not is_foreign(value):
        return False
    items = value.get("items")
    if not isinstance(items, list):
        return False
    if "." in str(value.get("apiVersion")) and not _resembles(value["kind"], ["List"]):
        return False  # A custom resource may embed manifests.
    return any(isinstance(item, dict) and "kind" in item and not is_foreign(item) for item in items)


def _resembles(word: str, others: Iterable[str]) -> bool:
    return bool(get_close_matches(word[:100].lower(), [other.lower() for other in others], cutoff=0.75))
