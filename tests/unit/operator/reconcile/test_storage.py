import pytest

from forebay_operator.errors import ForbiddenError, InvalidError, PendingError
from forebay_operator.kube.kinds import OUTFEED, SPILL, STATEFUL_SET, VOLUME_CLAIM
from forebay_operator.reconcile.storage import parse_quantity, resize_claims, template_size
from support.kube.fakekube import merged
from support.kube.operatorobjects import objects_of_store, one, settings, store
from support.kube.operatorworld import OperatorWorld, outfeed, spill


@pytest.fixture
async def world():
    """An Outfeed with a volume of 20 GiB."""
    world = OperatorWorld()
    world.apply(spill(), outfeed())
    await world.settle()
    put_claim(world, "data-hub-outfeed-0", "20Gi")
    world.kube.writes.clear()
    return world


def claimed(world):
    return world.kube.get(VOLUME_CLAIM, "data-hub-outfeed-0")["spec"]["resources"]["requests"]["storage"]


async def resize(world, size):
    world.apply(outfeed(storage={"size": size}))
    await world.settle()


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("20Gi", 20 * 2**30),
        ("1k", 1000),
        ("3M", 3_000_000),
        ("1.5Ki", 1536),
        ("7", 7),
        ("2500m", 2),
        ("1Ti", 2**40),
        ("2E", 2 * 10**18),
    ],
)
def test_quantities_are_read(text, value):
    assert parse_quantity(text) == value


async def test_growth_asks_for_more_and_makes_the_stateful_set_anew(world):
    await resize(world, "40GiB")
    assert claimed(world) == "40Gi"
    writes = [write for write in world.kube.writes if "by hand" not in write]
    steps = [write for write in writes if "Claim" in write or "StatefulSet" in write]
    assert steps == [
        "patch PersistentVolumeClaim/news/data-hub-outfeed-0",
        "delete StatefulSet/news/hub-outfeed Orphan",
        "patch StatefulSet/news/hub-outfeed",
    ]
    assert world.ready(OUTFEED, "hub")[0] == "True"


async def test_killed_after_the_claim_was_patched_it_goes_on(world):
    body = world.kube.get(VOLUME_CLAIM, "data-hub-outfeed-0")
    world.kube.put(merged(body, {"spec": {"resources": {"requests": {"storage": "40Gi"}}}}))
    world.restart()
    await resize(world, "40GiB")
    assert "delete StatefulSet/news/hub-outfeed Orphan" in world.kube.writes
    assert world.ready(OUTFEED, "hub")[0] == "True"


async def test_killed_after_the_stateful_set_was_deleted_it_goes_on(world):
    world.kube.remove(STATEFUL_SET.kind, "news", "hub-outfeed")
    world.restart()
    await resize(world, "40GiB")
    assert world.kube.get(STATEFUL_SET, "hub-outfeed")
    assert world.ready(OUTFEED, "hub")[0] == "True"


async def test_it_waits_until_the_old_stateful_set_is_gone(world):
    world.kube.slow.add(STATEFUL_SET.kind)
    world.kube.writes.clear()
    world.apply(outfeed(storage={"size": "40GiB"}))
    for _ in range(2):
        with pytest.raises(PendingError):
            await world.settle()
    assert "patch StatefulSet/news/hub-outfeed" not in world.kube.writes
    assert world.ready(OUTFEED, "hub")[0] == "True"
    world.kube.remove(STATEFUL_SET.kind, "news", "hub-outfeed")
    await world.settle()
    assert template_size(world.kube.get(STATEFUL_SET, "hub-outfeed")) == 40 * 2**30


async def test_a_namesake_that_wants_more_gets_it_of_the_volume_that_is_there(world):
    world.delete(OUTFEED, "hub")
    await resize(world, "40GiB")
    assert claimed(world) == "40Gi"


async def test_hand_edited_replicas_hold_no_growth_up(world):
    body = world.kube.get(STATEFUL_SET, "hub-outfeed")
    body["spec"]["replicas"] = 0
    await resize(world, "40GiB")
    assert claimed(world) == "40Gi"


async def test_a_foreign_stateful_set_without_volumes_is_told():
    world = OperatorWorld()
    metadata = {"name": "hub-outfeed", "namespace": "news"}
    world.kube.put(
        {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": {"template": {"metadata": {}}}}
    )
    world.apply(spill(), outfeed())
    await world.settle()
    assert world.ready(OUTFEED, "hub") == ("False", "NameTaken")


async def test_a_smaller_size_is_reported_and_can_be_undone(world):
    await resize(world, "10GiB")
    assert world.condition(OUTFEED, "hub", "Degraded") == ("True", "StorageShrunk")
    assert "set the storage size to 20GiB or more" in degraded(world)["message"]
    assert claimed(world) == "20Gi"
    await resize(world, "20GiB")
    assert world.condition(OUTFEED, "hub", "Degraded")[0] == "False"


def degraded(world):
    return next(each for each in world.kube.get(OUTFEED, "hub")["status"]["conditions"] if each["type"] == "Degraded")


def refuse_expansion(world):
    for _ in range(50):
        world.kube.fail("patch", VOLUME_CLAIM, ForbiddenError, 403)


def put_claim(world, name, size):
    metadata, spec = {"name": name, "namespace": "news"}, {"resources": {"requests": {"storage": size}}}
    world.kube.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})


async def test_a_refused_expansion_is_reported_once_with_the_remedy(world):
    refuse_expansion(world)
    await resize(world, "40GiB")
    first = degraded(world)
    assert (first["status"], first["reason"]) == ("True", "StorageNotResizable")
    assert "set the storage size back to 20GiB" in first["message"]
    assert world.ready(OUTFEED, "hub")[0] == "True"
    world.clock.advance(120)
    await world.verify()
    assert degraded(world) == first
    assert world.kube.events().count(("hub", "StorageNotResizable")) == 1


async def test_a_refused_expansion_blocks_no_other_change(world):
    refuse_expansion(world)
    world.apply(outfeed(storage={"size": "40GiB"}, pod={"priorityClassName": "high"}))
    await world.settle()
    assert world.kube.get(STATEFUL_SET, "hub-outfeed")["spec"]["template"]["spec"]["priorityClassName"] == "high"


async def test_a_refused_expansion_is_undone_by_restoring_the_size(world):
    refuse_expansion(world)
    await resize(world, "40GiB")
    await resize(world, "20GiB")
    assert world.condition(OUTFEED, "hub", "Degraded")[0] == "False"
    assert template_size(world.kube.get(STATEFUL_SET, "hub-outfeed")) == 20 * 2**30


async def test_a_refused_expansion_is_tried_again(world):
    world.kube.fail("patch", VOLUME_CLAIM, ForbiddenError, 403)
    await resize(world, "40GiB")
    await world.verify()
    assert claimed(world) == "40Gi"
    assert world.condition(OUTFEED, "hub", "Degraded")[0] == "False"


async def test_an_expansion_that_succeeded_in_part_can_be_undone():
    world = OperatorWorld()
    put_claim(world, "data-shop-store-0", "40Gi")
    put_claim(world, "data-shop-store-1", "20Gi")
    body = one(objects_of_store(store(mirrors=1)), "StatefulSet")
    body["metadata"]["namespace"] = "news"
    assert await resize_claims(world.world, body) == []


async def test_a_refused_expansion_of_a_spill_is_reported_and_can_be_undone():
    world = OperatorWorld()
    put_claim(world, "data-main-valkey-0", "8Gi")
    refuse_expansion(world)
    for size, expected in (("16GiB", ("True", "StorageNotResizable")), ("8GiB", ("False", "AsExpected"))):
        world.apply(spill(managed={"storage": size}))
        await world.settle()
        assert world.condition(SPILL, "main", "Degraded") == expected
        assert world.ready(SPILL, "main")[0] == "True"


async def test_an_invalid_pod_template_does_not_cost_the_stateful_set(world):
    world.kube.fail("patch", STATEFUL_SET, InvalidError, 422)
    world.apply(outfeed(storage={"size": "40GiB"}, pod={"priorityClassName": "high"}))
    with pytest.raises(InvalidError):
        await world.settle()
    assert world.kube.get(STATEFUL_SET, "hub-outfeed")


@pytest.mark.parametrize(("section", "name"), [("service", "hub-outfeed"), ("valkey", "main-valkey")])
async def test_a_new_default_class_replaces_the_stateful_set_and_nothing_else(section, name):
    world = OperatorWorld()
    world.apply(spill(managed={}), outfeed())
    await world.settle()
    template = world.kube.get(STATEFUL_SET, name)["spec"]["template"]
    world.settings = settings(namespaces=["news"], **{section: {"storageClass": "fast"}})
    world.restart()
    await world.settle()
    assert [write for write in world.kube.writes if "delete" in write] == [f"delete StatefulSet/news/{name} Orphan"]
    spec = world.kube.get(STATEFUL_SET, name)["spec"]
    assert spec["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "fast"
    assert spec["template"] == template
