import pytest
from structlog.testing import capture_logs

from forebay_operator.errors import ForbiddenError, UnavailableError
from forebay_operator.kube.kinds import OUTFEED, SERVICE_ACCOUNT
from forebay_operator.metrics import NamespaceCollector
from forebay_operator.queue import Depth
from support.kube.operatorworld import HUB, MAIN, NAMESPACE, OperatorWorld, outfeed, spill


@pytest.fixture
async def world():
    world = OperatorWorld(namespaces=[NAMESPACE, "lab"])
    world.apply(spill(), outfeed())
    await world.settle()
    return world


async def deny(world):
    """Probe all namespaces; the first one answers 403."""
    world.kube.fail("get", SERVICE_ACCOUNT, ForbiddenError, 403)
    await world.reconciler.namespaces.probe_all()


async def test_loss_and_return_of_access_are_logged_once_each(world):
    with capture_logs() as logs:
        await deny(world)
        await deny(world)
        await world.reconciler.namespaces.probe_all()
        await world.reconciler.namespaces.probe_all()
    assert [(each["log_level"], each["namespace"]) for each in logs] == [("warning", NAMESPACE), ("info", NAMESPACE)]


async def test_the_watches_restart_with_the_other_namespaces(world):
    await deny(world)
    assert world.reconciler.watches_changed.is_set()
    assert world.reconciler.namespaces.accessible == ["lab"]


async def test_a_metric_names_the_denied_namespace(world):
    await deny(world)
    (family,) = NamespaceCollector(world.reconciler.namespaces).collect()
    assert {each.labels["watched_namespace"]: each.value for each in family.samples} == {NAMESPACE: 1, "lab": 0}


async def test_an_api_server_outage_changes_nothing(world):
    access = world.reconciler.namespaces
    world.kube.fail("get", SERVICE_ACCOUNT, UnavailableError, 0)
    await access.probe(NAMESPACE)
    assert not access.denied
    await deny(world)
    world.kube.fail("get", SERVICE_ACCOUNT, UnavailableError, 0)
    await access.probe(NAMESPACE)
    assert access.denied == {NAMESPACE}


async def test_resources_of_a_denied_namespace_are_forgotten_without_a_request(world):
    await deny(world)
    world.kube.requests.clear()
    await world.verify()
    assert not world.kube.requests
    assert not world.known
    assert not world.reconciler.outfeeds.states


async def test_a_pass_that_meets_the_loss_first_is_not_retried(world):
    world.kube.fail("get", OUTFEED, ForbiddenError, 403)
    world.kube.fail("get", SERVICE_ACCOUNT, ForbiddenError, 403)
    await world.reconciler.reconcile(HUB, Depth.RECONCILE)
    assert HUB not in world.known


async def test_a_single_missing_right_remains_an_error(world):
    world.kube.fail("get", OUTFEED, ForbiddenError, 403)
    with pytest.raises(ForbiddenError):
        await world.reconciler.reconcile(HUB, Depth.RECONCILE)
    assert not world.reconciler.namespaces.denied


async def test_unchanged_resources_are_reconciled_again_when_access_returns(world):
    await deny(world)
    await world.verify()
    await world.reconciler.namespaces.probe_all()
    for body in list(world.kube.objects.values()):
        world.told(body)
    await world.settle()
    assert world.reconciler.outfeeds.states.keys() == {HUB}
    assert world.known == {HUB, MAIN}
