"""Tells the objects of other programs, which are skipped, from Forebay's resources and from Secrets.

`forebay apply` detaches a queue that the files omit, so whatever may be a mistyped resource is not skipped:

- Its `apiVersion` or `kind` is missing, or its group resembles Forebay's.
- Its kind resembles one of Forebay's or Secret, and its group is not that of a custom resource.
- Its kind is one of Forebay's that no other program is likely to have.
"""

from collections.abc import Iterable
from difflib import get_close_matches

from forebay.api.kinds import GROUP
from forebay.api.v1alpha1 import KINDS

SHARED_KINDS = ("Forwarder", "Router", "Shovel", "Store")
"""Kinds that other programs have too, such as the Shovel of RabbitMQ's operator."""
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
"""Kinds that are skipped even without a valid `apiVersion`."""


def is_foreign(value: object) -> bool:
    """Return whether a document is clearly an object of another program, and not a Secret."""
    if not isinstance(value, dict):
        return False
    version = value.get("apiVersion")
    kind = value.get("kind")
    if kind in CLUSTER_KINDS:
        return True
    if not (isinstance(version, str) and isinstance(kind, str) and version and kind):
        return False
    group = version.partition("/")[0]
    if _resembles(group, [GROUP, "forebay"]):
        return False
    if "." not in group:
        return not _resembles(kind, [*KINDS, "Secret"])
    if kind in SHARED_KINDS:
        return "forebay" not in group.lower()
    return kind not in KINDS


def is_mistyped_list(value: object) -> bool:
    """Return whether a document that is no List would be skipped together with resources or Secrets in its `items`."""
    if not isinstance(value, dict) or not is_foreign(value):
        return False
    items = value.get("items")
    if not isinstance(items, list):
        return False
    if "." in str(value.get("apiVersion")) and not _resembles(value["kind"], ["List"]):
        return False  # A custom resource may embed manifests.
    return any(isinstance(each, dict) and "kind" in each and not is_foreign(each) for each in items)


def _resembles(word: str, others: Iterable[str]) -> bool:
    return bool(get_close_matches(word[:100].lower(), [other.lower() for other in others], cutoff=0.75))
