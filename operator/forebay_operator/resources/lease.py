"""Builds the RBAC objects that let a Store's pods hold the Lease that names their primary."""

from collections.abc import Sequence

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
    subjects = _subjects([name, other_account or name], owner.metadata.namespace)
    return [
        owned(owner, role, f"{GROUP}/v1", "Role", name, rules=rules),
        owned(owner, role, f"{GROUP}/v1", "RoleBinding", name, roleRef=reference, subjects=subjects),
    ]


def with_running_accounts(objects: Sequence[Body], pods: Sequence[Body]) -> list[Body]:
    """Return a service's objects with the accounts of its present pods bound too, until a rollout has replaced them."""
    running = sorted(filter(None, (pod.get("spec", {}).get("serviceAccountName") for pod in pods)))
    return [_also_binding(body, running) if body["kind"] == "RoleBinding" else body for body in objects]


def _also_binding(binding: Body, accounts: Sequence[str]) -> Body:
    bound = [subject["name"] for subject in binding["subjects"]]
    return binding | {"subjects": _subjects([*bound, *accounts], binding["metadata"]["namespace"])}


def _subjects(accounts: Sequence[str], namespace: str) -> list[Body]:
    return [{"kind": "ServiceAccount", "name": each, "namespace": namespace} for each in dict.fromkeys(accounts)]
