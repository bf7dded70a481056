import pytest

from forebay_operator.errors import ForbiddenError
from forebay_operator.kube.kinds import OUTFEED, SECRET, STORE, VOLUME_CLAIM
from forebay_operator.reconcile.unused_volumes import MAX_REPORTED, NEW_FOR, RECORD
from forebay_operator.resources.labels import MANAGED_LABELS
from support.kube.operator_harness import OperatorHarness, outfeed, secret, spill, store

CLAIM = "data-old-store-0"


def put_claim(world, store_name="old"):
    labels = {"app.kubernetes.io/name": "store", "app.kubernetes.io/instance": store_name}
    metadata = {"name": f"data-{store_name}-store-0", "namespace": "news", "labels": labels}
    spec = {"resources": {"requests": {"storage": "20Gi"}}}
    world.kube.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})


def warning(world, kind=STORE, name="new"):
    conditions = world.kube.get(kind, name)["status"]["conditions"]
    return next((each["message"] for each in conditions if each["type"] == "UnusedVolume"), "")


@pytest.fixture
async def renamed():
    """A Store that was renamed as Helm does it: the new one is created before the old one is deleted."""
    world = OperatorHarness()
    put_claim(world)
    world.apply(store("old"), store("new"))
    await world.settle()
    assert not warning(world)
    world.delete(STORE, "old")
    await world.settle()
    return world


@pytest.mark.slow
async def test_renamed_store_names_the_old_volume_for_a_day(renamed):
    assert CLAIM in warning(renamed)
    assert ("new", "VolumeLeftBehind") in renamed.kube.events()
    assert renamed.condition(STORE, "new", "Degraded")[0] == "False"
    renamed.clock.advance(NEW_FOR.total_seconds())
    await renamed.verify()
    assert not warning(renamed)


@pytest.mark.slow
async def test_restarted_operator_warns_only_services_of_the_same_kind(renamed):
    renamed.restart()
    renamed.apply(store("third"), spill(), outfeed())
    await renamed.settle()
    assert CLAIM in warning(renamed, name="third")
    assert not warning(renamed, OUTFEED, "hub")


@pytest.mark.slow
async def test_restoring_the_name_ends_the_warning(renamed):
    renamed.apply(store("old"))
    await renamed.settle()
    await renamed.verify()
    assert not warning(renamed)
    assert not warning(renamed, name="old")


async def test_deleting_the_claim_ends_the_warning(renamed):
    renamed.kube.remove("PersistentVolumeClaim", "news", CLAIM)
    await renamed.verify()
    assert not warning(renamed)


async def test_users_secret_with_the_records_name_is_left_alone():
    world = OperatorHarness()
    put_claim(world)
    world.apply(secret(RECORD, key="value"), store("old"))
    await world.settle()
    assert "ownerReferences" not in world.kube.get(SECRET, RECORD)["metadata"]


async def test_refused_record_blocks_nothing():
    world = OperatorHarness()
    world.apply(store("old"))
    await world.settle()
    put_claim(world)
    world.kube.fail("create", SECRET, ForbiddenError, 403)
    await world.verify()
    assert world.ready(STORE, "old")[0] == "True"
    await world.verify()
    assert world.kube.get(SECRET, RECORD)["metadata"]["ownerReferences"][0]["name"] == CLAIM


async def test_record_has_the_labels_by_which_an_uninstallation_finds_it(renamed):
    assert renamed.kube.get(SECRET, RECORD)["metadata"]["labels"] == MANAGED_LABELS


async def test_service_that_loses_the_race_for_the_record_tries_again_at_once():
    world = OperatorHarness()
    world.apply(store("old"))
    await world.settle()
    put_claim(world)
    world.kube.fail("create", SECRET)
    await world.verify()
    assert world.kube.get(SECRET, RECORD)["metadata"]["ownerReferences"][0]["name"] == CLAIM


@pytest.mark.slow
async def test_many_unused_volumes_cost_few_requests(renamed):
    async def count_requests():
        before = renamed.kube.transfers[VOLUME_CLAIM.plural]
        await renamed.verify()
        return renamed.kube.transfers[VOLUME_CLAIM.plural] - before

    with_one_volume = await count_requests()
    record = renamed.kube.get(SECRET, RECORD)
    for number in range(50):
        put_claim(renamed, f"job{number}")
        record["metadata"]["ownerReferences"].append({"name": f"data-job{number}-store-0"})
    renamed.kube.put(record)
    renamed.clock.advance(60)  # A changed message is throttled.
    assert await count_requests() - with_one_volume < MAX_REPORTED
    assert "data-job0-store-0" in warning(renamed)
