"""Builds the service account of Spark drivers for namespaces in which the chart has created none."""

from forebay.api.v1alpha1 import Compaction, Engine
from forebay_operator.body import Body
from forebay_operator.kube.kinds import ROLE_BINDING
from forebay_operator.resources.checksums import digest
from forebay_operator.resources.ownership import owned
from forebay_operator.resources.spark_run import ROLE
from forebay_operator.settings import Settings


def driver_account(compaction: Compaction, settings: Settings) -> str:
    """Return the name of the service account with which a Compaction's drivers create executors."""
    if settings.all_namespaces and compaction.metadata.namespace not in settings.namespaces:
        return f"{compaction.metadata.name}-compaction-driver"
    return settings.spark.service_account


def driver_rbac(compaction: Compaction, settings: Settings) -> list[Body]:
    """Build the ServiceAccount and RoleBinding with which a Compaction's Spark driver creates executors.

    The list is empty if the Compaction runs as a plain Job, or if the Helm chart provides an account in its namespace.
    """
    namespace, role = compaction.metadata.namespace, settings.spark.cluster_role
    if compaction.spec.engine is not Engine.SPARK_APPLICATION or namespace in settings.namespaces:
        return []
    name = driver_account(compaction, settings)
    binding = {
        "roleRef": {"apiGroup": ROLE_BINDING.group, "kind": "ClusterRole", "name": role},
        "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": namespace}],
    }
    return [
        owned(compaction, ROLE, "v1", "ServiceAccount", name, automountServiceAccountToken=False),
        # `roleRef` is immutable, so a release of another name needs another binding.
        owned(compaction, ROLE, ROLE_BINDING.api_version, ROLE_BINDING.kind, f"{name}-{digest(role)[:8]}", **binding),
    ]
