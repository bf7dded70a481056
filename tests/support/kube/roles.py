"""The RBAC permissions that the chart grants to the operator, and those that it uses."""

from forebay_operator.permissions import PERMISSIONS
from support.kube.helm_chart import of_kind

ROLES = ("Role", "ClusterRole")


def is_driver_role(role):
    """Return whether a Role is for Compaction drivers."""
    return role["metadata"]["name"].endswith(":spark")


def is_user_role(role):
    return role["metadata"]["name"].endswith((":view", ":edit", ":compactions"))


def roles(bodies):
    """Return the operator's roles."""
    return [
        body for kind in ROLES for body in of_kind(bodies, kind) if not (is_driver_role(body) or is_user_role(body))
    ]


def permissions(role):
    """Group, resource and verb of all that a role allows."""
    return {
        (group, resource, verb)
        for rule in role["rules"]
        for group in rule["apiGroups"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
    }


def used(*scopes):
    """Return the permissions that the operator's code uses."""
    return {(each.group, each.resource, verb) for each in PERMISSIONS if each.scope in scopes for verb in each.verbs}
