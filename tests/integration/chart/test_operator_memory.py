"""The operator's memory follows the number of its watches."""

import pytest

from support.kube.helm_chart import HelmError, only, render

pytestmark = pytest.mark.slow

TEAMS = [f"team-{number}" for number in range(101)]


def memory(resources=None, **values):
    deployment = only(render({**values, "operator": {"resources": resources or {}}}), "Deployment")
    found = deployment["spec"]["template"]["spec"]["containers"][0]["resources"]
    return found["requests"]["memory"], found["limits"]["memory"]


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ({}, ("128Mi", "512Mi")),
        ({"namespaces": TEAMS}, ("528Mi", "912Mi")),
        ({"namespaces": TEAMS, "clusterWide": True}, ("128Mi", "512Mi")),
        ({"namespaces": TEAMS, "resources": {"limits": {"memory": "0.75Gi"}}}, ("528Mi", "0.75Gi")),
        ({"namespaces": TEAMS, "resources": {"limits": {"memory": 2_000_000_000}}}, ("528Mi", 2_000_000_000)),
        ({"resources": {"requests": {"memory": "1Gi"}}}, ("1Gi", "1024Mi")),
    ],
    ids=["default", "Roles", "ClusterRole", "own limit", "limit in bytes", "own request"],
)
def test_memory_grows_only_with_namespaces_that_are_watched_one_by_one(values, expected):
    assert memory(**values) == expected


def test_limit_that_cannot_hold_the_watches_is_refused_with_the_remedy():
    with pytest.raises(HelmError, match=r"512Mi is too little to watch 101 namespaces.*clusterWide=true.*912Mi"):
        memory({"limits": {"memory": "512Mi"}}, namespaces=TEAMS)
