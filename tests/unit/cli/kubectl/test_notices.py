from dataclasses import dataclass

import pytest

from forebay.cli.kubectl.cluster import Inventory
from forebay.cli.kubectl.errors import ForbiddenError, KubectlError
from forebay.cli.kubectl.notices import operator_notices
from forebay.cli.kubectl.primaries import with_current_primaries
from forebay.cli.kubectl.problems import problems
from forebay.cli.kubectl.tree import Branch
from forebay.cli.kubectl.tree_view import print_trees
from unit.cli.kubectl.api_objects import NOW, condition, metadata, pod, store, waiting

UNREACHABLE = condition("Ready", "False", "ServiceUnreachable", "shop-store-0: answered UNAVAILABLE")
ROLLING = condition("Progressing", "True", "Rolling", "replacing shop-store-0 (a mirror)")
ROLLING["lastTransitionTime"] = "2026-01-31T14:59:00Z"


@dataclass(frozen=True)
class TeamKubectl:
    """May read only the Deployments of its own namespace."""

    deployments: tuple = ()
    all_namespaces: bool = False
    refusal: type = ForbiddenError

    def items(self, kind, *_):
        if self.all_namespaces or kind != "deployments.apps":
            raise self.refusal("forbidden")
        return self.deployments


def printed(capsys, *conditions, **pod_status):
    print_trees([Branch(store("shop", *conditions), [pod("shop-store-0", ready="False", **pod_status)])], NOW)
    return [line for line in capsys.readouterr().out.partition("namespace news")[0].splitlines() if "/" in line]


def test_rollout_is_named_instead_of_its_effects(capsys):
    degraded = condition("Degraded", "True", "NotFollowing", "NotFollowing: UNAVAILABLE")
    assert len(printed(capsys, UNREACHABLE, degraded)) == 3
    assert printed(capsys, UNREACHABLE, degraded, ROLLING) == [
        "Store/shop: a rollout is under way: replacing shop-store-0 (a mirror)"
    ]


def test_rollout_hides_no_other_problem(capsys):
    degraded = condition("Degraded", "True", "NotFollowing", "NotFollowing: UNAVAILABLE; MessagesLost: 3")
    _, crash, loss = printed(capsys, UNREACHABLE, degraded, ROLLING, containerStatuses=waiting("CrashLoopBackOff"))
    assert "CrashLoopBackOff" in crash
    assert loss == "Store/shop: Degraded is True (MessagesLost): 3"


def test_stuck_rollout_shows_its_errors(capsys):
    stuck = ROLLING | {"lastTransitionTime": "2026-01-31T14:45:00Z"}
    notice, unready, error = printed(capsys, UNREACHABLE, stuck)
    assert "a rollout is under way" in notice
    assert unready.startswith("Pod/shop-store-0: ")
    assert "UNAVAILABLE" in error


def test_unused_volume_is_a_notice_and_no_problem(capsys):
    healthy = [Branch(store("shop", condition("Ready"), condition("UnusedVolume", message="data is left")))]
    assert problems(healthy) == []
    print_trees(healthy, NOW)
    assert capsys.readouterr().out.startswith("Store/shop: data is left\n")


def test_only_an_operator_that_the_user_can_see_is_called_down():
    def operator(ready):
        return {"kind": "Deployment", "metadata": metadata("forebay"), "status": {"readyReplicas": ready}}

    assert operator_notices(TeamKubectl()) == []
    assert operator_notices(TeamKubectl((operator(1),))) == []
    assert [each.title for each in operator_notices(TeamKubectl((operator(0),)))] == ["Deployment/forebay"]


@pytest.mark.parametrize("refusal", [ForbiddenError, KubectlError])
def test_status_needs_neither_leases_nor_deployments(refusal):
    kubectl = TeamKubectl(all_namespaces=True, refusal=refusal)
    assert operator_notices(kubectl) == []
    found = Inventory([store("shop", condition("Ready"), spec={"mirrors": 1}, primary="shop-store-1")])
    assert with_current_primaries(kubectl, found).resources[0].figures["primary"] == "shop-store-1"
