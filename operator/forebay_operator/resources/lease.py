"""Builds the RBAC objects that let a Store's pods hold the Lease that names their primary."""

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body
from forebay_operator.resources.ownership import owned

GROUP = "rbac.authorization.k8s.io"


def lease_rbac(owner: Resource, role: str, name: str, other_account: str | None = None) -> list[Body]:
    """Build a Role and RoleBinding. The service account and the Lease are both called `name`."""
    leases = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"]}
    rules = [
        # RBAC cannot restrict create by resource name.
        {**leases, "verbs": ["create"]},
        {**leases, "resourceNames": [name], "verbs": ["get", "update"]},
    ]
    reference = {"apiGroup": GROUP, "kind": "Role", "name": name}
    # The default account stays bound, for the pods that a rollout has not replaced yet.
    accounts = dict.fromkeys([name, other_account or name])
    subjects = [{"kind": "ServiceAccount", "name": each, "namespace": owner.metadata.namespace} for each in accounts]
    return [
        owned(owner, role, f"{GROUP}/v1", "Role", name, rules=rules),
        owned(owner, role, f"{GROUP}/v1", "RoleBinding", name, roleRef=reference, subjects=subjects),
    ]
