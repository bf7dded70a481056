import pytest
from structlog.testing import capture_logs

from forebay_operator.errors import ForbiddenError, UnavailableError
from forebay_operator.kube.kinds import OUTFEED, SERVICE_ACCOUNT
from forebay_operator.metrics import NamespaceCollector
from forebay_operator.namespaces import PROBES_PER_ROUND
from forebay_operator.queue import Depth
from support.kube.operator_harness import HUB, MAIN, NAMESPACE, OperatorHarness, outfeed, spill


@pytest.fixture
async def harness():
    world = OperatorHarness(namespaces=[NAMESPACE, "lab"])
    world.apply(spill(), outfeed())
    await world.settle()
    return world


async def deny(harness):
    """Probe all namespaces; the first one answers 403."""
    harness.kube.fail("get", SERVICE_ACCOUNT, ForbiddenError, 403)
    await harness.reconciler.namespaces.probe_all()


async def test_loss_and_return_of_access_are_logged_once_each(harness):
    with capture_logs() as logs:
        await deny(harness)
        await deny(harness)
        await harness.reconciler.namespaces.probe_all()
        await harness.reconciler.namespaces.probe_all()
    assert [(each["log_level"], each["namespace"]) for each in logs] == [("warning", NAMESPACE), ("info", NAMESPACE)]


async def test_watches_restart_without_a_denied_namespace(harness):
    await deny(harness)
    assert harness.reconciler.watches_changed.is_set()
    assert harness.reconciler.namespaces.accessible == ["lab"]


async def test_a_metric_names_the_denied_namespace(harness):
    await deny(harness)
    (family,) = NamespaceCollector(harness.reconciler.namespaces).collect()
    assert {each.labels["watched_namespace"]: each.value for each in family.samples} == {NAMESPACE: 1, "lab": 0}


async def test_api_server_outage_does_not_change_the_set_of_denied_namespaces(harness):
    access = harness.reconciler.namespaces
    harness.kube.fail("get", SERVICE_ACCOUNT, UnavailableError, 0)
    await access.probe(NAMESPACE)
    assert not access.denied
    await deny(harness)
    harness.kube.fail("get", SERVICE_ACCOUNT, UnavailableError, 0)
    await access.probe(NAMESPACE)
    assert access.denied == {NAMESPACE}


async def test_resources_of_a_denied_namespace_are_forgotten_without_a_request(harness):
    await deny(harness)
    harness.kube.requests.clear()
    await harness.verify()
    assert not harness.kube.requests
    assert not harness.known
    assert not harness.reconciler.outfeeds.states


async def test_reconcile_that_discovers_a_denied_namespace_drops_the_resource(harness):
    harness.kube.fail("get", OUTFEED, ForbiddenError, 403)
    harness.kube.fail("get", SERVICE_ACCOUNT, ForbiddenError, 403)
    await harness.reconciler.reconcile(HUB, Depth.RECONCILE)
    assert HUB not in harness.known


async def test_single_missing_permission_raises_without_denying_the_namespace(harness):
    harness.kube.fail("get", OUTFEED, ForbiddenError, 403)
    with pytest.raises(ForbiddenError):
        await harness.reconciler.reconcile(HUB, Depth.RECONCILE)
    assert not harness.reconciler.namespaces.denied


async def test_unchanged_resources_are_reconciled_again_when_access_returns(harness):
    await deny(harness)
    await harness.verify()
    await harness.reconciler.namespaces.probe_all()
    for body in list(harness.kube.objects.values()):
        harness.deliver_event(body)
    await harness.settle()
    assert harness.reconciler.outfeeds.states.keys() == {HUB}
    assert harness.known == {HUB, MAIN}


async def test_many_namespaces_are_probed_in_turns():
    names = [f"team-{number}" for number in range(2 * PROBES_PER_ROUND)]
    harness = OperatorHarness(namespaces=names)
    await harness.reconciler.namespaces.probe_next()
    assert harness.kube.requests["get", "serviceaccounts"] == PROBES_PER_ROUND
    harness.kube.fail("get", SERVICE_ACCOUNT, ForbiddenError, 403)
    await harness.reconciler.namespaces.probe_next()
    assert harness.reconciler.namespaces.denied == {names[PROBES_PER_ROUND]}
