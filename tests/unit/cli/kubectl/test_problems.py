import pytest

from forebay.cli.kubectl.problems import problems
from forebay.cli.kubectl.tree import Branch
from unit.cli.kubectl.api_objects import condition, forwarder, outfeed, peerfeed, pod, resource, routerlink, waiting

READY = condition("Ready")


def problems_of(resource, *pods):
    return [(each.title, each.condition.type, each.next_step) for each in problems([Branch(resource, pods)])]


def test_healthy_resource_has_no_problems():
    healthy = condition("Degraded", "False"), condition("Connected"), condition("Backlogged", "False")
    assert problems_of(peerfeed("west", READY, *healthy), pod()) == []


@pytest.mark.parametrize(
    "unhealthy",
    [
        pytest.param(peerfeed("west", READY, condition("Connected", "False", "PeerPaused")), id="paused by wish"),
        pytest.param(peerfeed("west", READY, condition("Connected", "Unknown", "NotTried")), id="not tried yet"),
        pytest.param(peerfeed("west", condition("Ready", "Unknown", "ServiceNotReady")), id="told of its Outfeed"),
        pytest.param(resource("Spill", "main", condition("Ready", "Unknown", "Unused")), id="unused"),
    ],
)
def test_conditions_that_need_no_action_are_not_problems(unhealthy):
    assert problems_of(unhealthy) == []


@pytest.mark.parametrize(
    "reported",
    [
        pytest.param(condition("Connected", "False", "NotReached"), id="not connected"),
        pytest.param(condition("AuthFailed"), id="login"),
        pytest.param(condition("Backlogged"), id="backlog"),
    ],
)
def test_unhealthy_peerfeed_suggests_the_peers_command(reported):
    assert problems_of(peerfeed("west", READY, reported)) == [
        ("Peerfeed/west", reported["type"], "kubectl forebay peers hub west -n news")
    ]


def test_refused_login_is_one_problem_and_other_problems_of_the_outfeed_remain():
    west = peerfeed(
        "west",
        READY,
        condition("Connected", "False", "NotReached", "481 no; retrying"),
        condition("AuthFailed", "True", "LoginRefused", "481 no; fix spec.auth"),
        condition("Backlogged"),
    )
    message = "LoginRefused: west: 481 no; correct spec.auth; DiskFull: new articles are refused"
    hub = outfeed("hub", READY, condition("Degraded", "True", "LoginRefused", message))
    found = problems([Branch(hub, children=[Branch(west)])])
    assert [(each.title, each.condition.reason, each.condition.message) for each in found] == [
        ("Outfeed/hub", "DiskFull", "new articles are refused"),
        ("Peerfeed/west", "LoginRefused", "481 no; fix spec.auth"),
    ]


def test_unavailable_spill_is_one_problem_and_is_shown_even_if_the_spill_is_not_listed():
    spill = Branch(resource("Spill", "main", condition("Ready", "False", "SpillUnavailable")))
    hub = Branch(outfeed("hub", READY, condition("Degraded", "True", "SpillUnavailable", "SpillUnavailable: down")))
    assert [each.title for each in problems([spill, hub])] == ["Spill/main"]
    assert [each.title for each in problems([hub])] == ["Outfeed/hub"]


def test_disabled_forwarder_suggests_the_forwarders_command():
    disabled = condition("Disabled", "True", "NameUnknown")
    assert problems_of(forwarder("west", READY, disabled)) == [
        ("Forwarder/west", "Disabled", "kubectl forebay forwarders swarm -n news")
    ]


def test_routerlink_that_is_down_suggests_the_threads_command():
    down = condition("LinkDown", "True", "NotReached")
    assert problems_of(routerlink("west", READY, down)) == [
        ("RouterLink/west", "LinkDown", "kubectl forebay threads chat -n news --routers")
    ]


def test_suspended_forwarder_is_not_reported_as_a_problem():
    assert problems_of(forwarder("west", READY, condition("Suspended"), condition("Disabled", "False"))) == []


def test_invalid_resource_suggests_kubectl_describe():
    refused = condition("Ready", "False", "Invalid")
    assert problems_of(peerfeed("west", refused)) == [
        ("Peerfeed/west", "Ready", "kubectl describe peerfeed west -n news")
    ]


def test_paused_resource_suggests_resuming_it():
    step = "kubectl forebay resume outfeed/hub -n news"
    assert problems_of(outfeed("hub", READY, condition("Paused"))) == [("Outfeed/hub", "Paused", step)]


def test_pending_change_of_a_paused_resource_is_not_a_separate_problem():
    waiting = outfeed("hub", READY, condition("Paused"), generation=3, observed=2)
    assert [kind for _, kind, _ in problems_of(waiting)] == ["Paused"]


def test_unreconciled_resource_suggests_checking_the_operator_pods():
    [(_, _, step)] = problems_of(resource("Spill", "main"))
    assert step == "kubectl get pods --all-namespaces --selector=app.kubernetes.io/name=forebay-operator"


def test_cause_that_two_conditions_share_is_reported_once():
    both = [
        condition(kind, status, "RunFailed", "no space") for kind, status in (("Ready", "False"), ("Degraded", "True"))
    ]
    assert len(problems_of(outfeed("hub", *both))) == 1


def test_degraded_service_is_reported_as_a_problem():
    assert [title for title, *_ in problems_of(outfeed("hub", READY, condition("Degraded")))] == ["Outfeed/hub"]


@pytest.mark.parametrize(
    ("status", "step"),
    [
        pytest.param({}, "kubectl logs hub-outfeed-0 -n news", id="not ready"),
        pytest.param({"phase": "Pending"}, "kubectl describe pod hub-outfeed-0 -n news", id="pending"),
        pytest.param(
            {"containerStatuses": waiting("CrashLoopBackOff")},
            "kubectl logs hub-outfeed-0 -n news --previous",
            id="crashing",
        ),
    ],
)
def test_pod_problem_is_listed_before_that_of_its_resource(status, step):
    unhealthy = outfeed("hub", condition("Ready", "False"))
    first, second = problems_of(unhealthy, pod(ready="False", **status))
    assert first == ("Pod/hub-outfeed-0", "Ready", step)
    assert second[0] == "Outfeed/hub"
