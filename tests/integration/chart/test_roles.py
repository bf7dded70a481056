"""The operator is granted exactly the RBAC permissions that it uses, in the namespaces where it uses them."""

import pytest

from forebay_operator.kube.kinds import RESOURCES
from forebay_operator.permissions import Scope
from integration.chart.samples import SAMPLES, each_sample, rendered
from support.kube.helm_chart import of_kind, render
from support.kube.roles import is_driver_role, is_user_role, permissions, roles, used

pytestmark = pytest.mark.slow

WIDE = {"clusterWide", "allNamespaces"}


def in_namespace(bodies, namespace):
    """Return the permissions granted in a namespace."""
    return set().union(
        *(permissions(role) for role in roles(bodies) if role["metadata"].get("namespace") in (None, namespace))
    )


@pytest.mark.parametrize("is_wide", [False, True])
def test_granted_permissions_match_those_that_the_operator_uses(is_wide):
    bodies = render({"namespaces": ["news"], "clusterWide": is_wide, "leaderElection": {"enabled": True}})
    granted = {(role["kind"], role["metadata"].get("namespace")): permissions(role) for role in roles(bodies)}
    assert granted.pop(("Role", "system")) == used(Scope.OWN)
    everywhere = granted.pop(("ClusterRole", None)) if is_wide else used(Scope.WATCHED)
    assert everywhere == used(Scope.WATCHED)
    listed = used(Scope.LISTED) if is_wide else used(Scope.LISTED, Scope.WATCHED)
    assert granted == {("Role", "news"): listed}


@each_sample
def test_no_rbac_rule_has_a_wildcard(sample):
    rules = [rule for role in roles(rendered(sample)) for rule in role["rules"]]
    assert not [rule for rule in rules if "*" in (*rule["apiGroups"], *rule["resources"], *rule["verbs"])]


@pytest.mark.parametrize("sample", [sample for sample, values in SAMPLES.items() if not values.keys() & WIDE])
def test_namespaced_release_without_crds_has_no_cluster_role(sample):
    assert not [body["kind"] for body in rendered(sample) if body["kind"].startswith("ClusterRole")]


def test_cluster_role_grants_no_access_to_secrets():
    (role,) = of_kind(rendered("cluster-wide"), "ClusterRole")
    assert "secrets" not in {resource for _, resource, _ in permissions(role)}


def test_cluster_role_can_write_only_events_and_statuses():
    (role,) = of_kind(rendered("cluster-wide"), "ClusterRole")
    changing = {(resource, verb) for _, resource, verb in permissions(role) if verb not in ("get", "list", "watch")}
    assert changing == {("events", "create"), *((f"{kind.plural}/status", "patch") for kind in RESOURCES)}


def test_only_managed_namespaces_allow_listing_secrets():
    bodies = render({"namespaces": ["news"], "clusterWide": True})
    listing = [role for role in roles(bodies) if ("", "secrets", "list") in permissions(role)]
    assert [role["metadata"].get("namespace") for role in listing] == ["news"]


def test_namespace_permissions_are_the_same_with_and_without_cluster_wide():
    one, two = (in_namespace(render({"namespaces": ["news"], "clusterWide": wide}), "news") for wide in (True, False))
    assert one == two


def test_operator_can_read_only_named_ca_secrets_in_its_own_namespace():
    bodies = render({"namespaces": ["news", "lab"]})
    (role,) = (role for role in roles(bodies) if role["metadata"]["namespace"] == "system")
    named = [rule["resourceNames"] for rule in role["rules"] if "get" in rule["verbs"]]
    assert named == [["forebay-ca-news", "forebay-ca-lab"]]


def test_operator_lease_access_is_granted_only_with_leader_election():
    def named(sample):
        rules = [rule for role in roles(rendered(sample)) for rule in role["rules"] if "leases" in rule["resources"]]
        return {name for rule in rules for name in rule.get("resourceNames", ())}

    assert named("defaults") == set()
    assert named("leader-election") == {"forebay-operator"}


@each_sample
def test_each_role_is_bound_to_the_operator_alone(sample):
    bodies = rendered(sample)
    for role in roles(bodies):
        bindings = of_kind(bodies, f"{role['kind']}Binding")
        (binding,) = (
            each
            for each in bindings
            if each["roleRef"]["name"] == role["metadata"]["name"]
            and each["metadata"].get("namespace") == role["metadata"].get("namespace")
        )
        assert binding["subjects"] == [{"kind": "ServiceAccount", "name": "it-forebay", "namespace": "system"}]


def test_spark_driver_role_covers_only_pods_in_its_namespace():
    bodies = render({"namespaces": ["news", "lab"], "spark": {"serviceAccount": "compactions"}})
    for namespace in ("news", "lab"):
        here = [body for body in bodies if body["metadata"].get("namespace") == namespace]
        (account,) = of_kind(here, "ServiceAccount")
        assert (account["metadata"]["name"], account["automountServiceAccountToken"]) == ("compactions", False)
        (role,) = filter(is_driver_role, of_kind(here, "Role"))
        assert {resource for _, resource, _ in permissions(role)} == {"pods"}
        (binding,) = filter(is_driver_role, of_kind(here, "RoleBinding"))
        assert binding["roleRef"]["name"] == role["metadata"]["name"]
        assert binding["subjects"] == [{"kind": "ServiceAccount", "name": "compactions", "namespace": namespace}]


def test_all_namespaces_grants_the_used_permissions_everywhere_and_may_bind_only_the_driver_role():
    (role,) = of_kind(roles(rendered("all-namespaces")), "ClusterRole")
    bind = ("rbac.authorization.k8s.io", "clusterroles", "bind")
    assert permissions(role) == used(Scope.WATCHED, Scope.LISTED) | {bind}
    assert [rule["resourceNames"] for rule in role["rules"] if "bind" in rule["verbs"]] == [["system:it-forebay:spark"]]


def test_user_roles_cover_only_forebay_resources_and_no_subresource():
    granted = set().union(*map(permissions, filter(is_user_role, rendered("everything"))))
    assert {each[:2] for each in granted} == {(kind.group, kind.plural) for kind in RESOURCES}
