"""Builds the RBAC objects that let a Store's pods hold the Lease that names their primary."""

from collections.abc import Sequence

from forebay.api.v1alpha1 import Resource
from forebay_operator.body import Body
from forebay_operator.resources.ownership import owned

GROUP = "rbac.authorization.k8s.io"


def lease_rbac(owner: Resource, role: str, name: str, other_account: str | None = None) -> list[Body]:
    """Build the Role and RoleBinding that let a Store's pods use their Lease to elect a primary.

    `name` is the name of both the Lease and the pods' default service account. If `other_account` is given, that
    service account gets the same permissions.
    """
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
    """Return `objects` with the service accounts of the running pods added to the RoleBinding.

    After a service switches to another service account, its old pods need their permissions until they are replaced.
    """
    running = sorted(filter(None, (pod.get("spec", {}).get("serviceAccountName") for pod in pods)))
    return [_also_binding(body, running) if body["kind"] == "RoleBinding" else body for body in objects]


def _also_binding(binding: Body, accounts: Sequence[str]) -> Body:
    bound = [subject["name"] for subject in binding["subjects"]]
    return binding | {"subjects": _subjects([*bound, *accounts], binding["metadata"]["namespace"])}


def _subjects(accounts: Sequence[str], namespace: str) -> list[Body]:
    return [{"kind": "ServiceAccount", "name": name, "namespace": namespace} for name in dict.fromkeys(accounts)]
