"""The operator annotates each volume claim, so that Argo CD keeps it. The API server is a fake."""

import pytest

from forebay_operator.errors import ForbiddenError, InvalidError, NotFoundError, UnavailableError
from forebay_operator.kube.kinds import STATEFUL_SET, STORE, VOLUME_CLAIM
from forebay_operator.reconcile.storage import MAX_STORE_PODS
from support.common.yaml_text import load_yaml
from support.kube.helm_chart import CHART
from support.kube.operator_harness import OperatorHarness, announcer, outfeed, spill, store

SYNC = "argocd.argoproj.io/sync-options"
COMPARE = "argocd.argoproj.io/compare-options"
PROTECTED = {SYNC: "Prune=false,Delete=false", COMPARE: "IgnoreExtraneous"}
PRIMARY, MIRROR = "data-shop-store-0", "data-shop-store-1"


def with_claims(*names, annotations=None):
    world = OperatorHarness()
    for name in names:
        metadata = {"name": name, "namespace": "news"} | ({"annotations": annotations} if annotations else {})
        spec = {"resources": {"requests": {"storage": "20Gi"}}}
        world.kube.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})
    world.kube.writes.clear()
    return world


def annotations_of(world, name):
    return world.kube.get(VOLUME_CLAIM, name)["metadata"].get("annotations", {})


def claim_writes(world):
    return [write for write in world.kube.writes if VOLUME_CLAIM.kind in write]


@pytest.mark.slow
async def test_claim_of_each_kind_is_annotated_once_and_no_template_is():
    stateful_sets = "shop-store", "hub-outfeed", "swarm-announcer", "main-valkey"
    world = with_claims(*(f"data-{name}-0" for name in stateful_sets))
    size = {"size": "20GiB"}
    world.apply(store(storage=size), outfeed(), announcer(storage=size), spill(managed={"storage": "20GiB"}))
    await world.settle()
    await world.verify()
    assert len(claim_writes(world)) == len(stateful_sets)
    for name in stateful_sets:
        assert annotations_of(world, f"data-{name}-0") == PROTECTED
        assert world.kube.get(STATEFUL_SET, name)["spec"]["volumeClaimTemplates"][0]["metadata"] == {"name": "data"}


async def test_claims_of_removed_mirrors_are_annotated_but_not_expanded():
    spare = MIRROR, "data-shop-store-4"
    world = with_claims(*spare)
    world.apply(store(storage={"size": "40GiB"}))
    await world.settle()
    assert [annotations_of(world, name) for name in spare] == [PROTECTED, PROTECTED]
    assert len(claim_writes(world)) == len(spare)


def test_operator_looks_for_as_many_claims_as_a_store_can_have():
    (version,) = load_yaml((CHART / "files/crds/stores.forebay.dev.yaml").read_text())["spec"]["versions"]
    fields = version["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]
    assert 1 + fields["mirrors"]["maximum"] == MAX_STORE_PODS


@pytest.mark.parametrize(
    ("own", "merged"),
    [
        ("Replace=false, Delete=false,", "Replace=false,Delete=false,Prune=false"),
        ("Prune=confirm", "Prune=confirm,Prune=false,Delete=false"),
        ("Delete=false, Prune=false", "Delete=false, Prune=false"),
    ],
)
async def test_options_of_the_user_are_kept(own, merged):
    world = with_claims(PRIMARY, annotations={SYNC: own, COMPARE: "ServerSideDiff=true", "team": "shop"})
    world.apply(store(storage={"size": "20GiB"}))
    await world.settle()
    expected = {SYNC: merged, COMPARE: "ServerSideDiff=true,IgnoreExtraneous", "team": "shop"}
    assert annotations_of(world, PRIMARY) == expected


@pytest.mark.quick("ForbiddenError-403-of_mirror0")
@pytest.mark.parametrize(
    ("error", "status", "of_mirror"),
    [(ForbiddenError, 403, PROTECTED), (InvalidError, 400, PROTECTED), (UnavailableError, 500, {})],
)
async def test_refused_patch_is_a_warning_until_it_succeeds(error, status, of_mirror):
    world = with_claims()
    world.apply(store(storage={"size": "20GiB"}))
    await world.settle()
    for body in with_claims(PRIMARY, MIRROR).kube.objects.values():
        world.kube.put(body)
    world.kube.fail("patch", VOLUME_CLAIM, error, status)
    await world.verify()
    assert world.condition(STORE, "shop", "Degraded") == ("True", "VolumeNotProtected")
    assert world.ready(STORE, "shop")[0] == "True"
    assert annotations_of(world, MIRROR) == of_mirror
    await world.verify()
    assert world.condition(STORE, "shop", "Degraded")[0] == "False"
    assert annotations_of(world, PRIMARY) == PROTECTED


@pytest.mark.parametrize(
    ("error", "status", "degraded"), [(ForbiddenError, 403, "True"), (NotFoundError, 404, "False")]
)
async def test_failed_patch_does_not_keep_a_store_from_starting(error, status, degraded):
    world = with_claims(PRIMARY)
    for _ in range(50):
        world.kube.fail("patch", VOLUME_CLAIM, error, status)
    world.apply(store(storage={"size": "20GiB"}))
    await world.settle()
    assert world.ready(STORE, "shop")[0] == "True"
    assert world.condition(STORE, "shop", "Degraded")[0] == degraded
