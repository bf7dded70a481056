import pytest

from forebay.api.container_resources import parse_quantity
from forebay_operator.errors import ForbiddenError, InvalidError, PendingError
from forebay_operator.kube.kinds import OUTFEED, SPILL, STATEFUL_SET, VOLUME_CLAIM
from forebay_operator.reconcile.storage import find_claims, resize_claims, template_size
from support.kube.fake_kube import merged
from support.kube.operator_harness import OperatorHarness, outfeed, spill
from support.kube.operator_objects import find_one, objects_of_store, settings, store


@pytest.fixture
async def env():
    """An Outfeed with a volume of 20 GiB."""
    world = OperatorHarness()
    world.apply(spill(), outfeed())
    await world.settle()
    put_claim(world, "data-hub-outfeed-0", "20Gi")
    await world.verify()
    world.kube.writes.clear()
    return world


def claimed(harness):
    return harness.kube.get(VOLUME_CLAIM, "data-hub-outfeed-0")["spec"]["resources"]["requests"]["storage"]


async def resize(harness, size):
    harness.apply(outfeed(storage={"size": size}))
    await harness.settle()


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
def test_kubernetes_quantities_are_parsed_to_integers(text, value):
    assert int(parse_quantity(text)) == value


@pytest.mark.slow
async def test_volume_expansion_patches_the_claim_and_recreates_the_statefulset(env):
    await resize(env, "40GiB")
    assert claimed(env) == "40Gi"
    writes = [write for write in env.kube.writes if "by hand" not in write]
    steps = [write for write in writes if "Claim" in write or "StatefulSet" in write]
    assert steps == [
        "patch PersistentVolumeClaim/news/data-hub-outfeed-0",
        "delete StatefulSet/news/hub-outfeed Orphan",
        "patch StatefulSet/news/hub-outfeed",
    ]
    assert env.ready(OUTFEED, "hub")[0] == "True"


@pytest.mark.slow
async def test_expansion_resumes_after_a_restart_with_the_claim_already_patched(env):
    body = env.kube.get(VOLUME_CLAIM, "data-hub-outfeed-0")
    env.kube.put(merged(body, {"spec": {"resources": {"requests": {"storage": "40Gi"}}}}))
    env.restart()
    await resize(env, "40GiB")
    assert "delete StatefulSet/news/hub-outfeed Orphan" in env.kube.writes
    assert env.ready(OUTFEED, "hub")[0] == "True"


async def test_expansion_resumes_after_a_restart_with_the_statefulset_already_deleted(env):
    env.kube.remove(STATEFUL_SET.kind, "news", "hub-outfeed")
    env.restart()
    await resize(env, "40GiB")
    assert env.kube.get(STATEFUL_SET, "hub-outfeed")
    assert env.ready(OUTFEED, "hub")[0] == "True"


@pytest.mark.slow
async def test_expansion_waits_until_the_old_statefulset_is_deleted(env):
    env.kube.slow.add(STATEFUL_SET.kind)
    env.kube.writes.clear()
    env.apply(outfeed(storage={"size": "40GiB"}))
    for _ in range(2):
        with pytest.raises(PendingError):
            await env.settle()
    assert "patch StatefulSet/news/hub-outfeed" not in env.kube.writes
    assert env.ready(OUTFEED, "hub")[0] == "True"
    env.kube.remove(STATEFUL_SET.kind, "news", "hub-outfeed")
    await env.settle()
    assert template_size(env.kube.get(STATEFUL_SET, "hub-outfeed")) == 40 * 2**30


@pytest.mark.slow
async def test_outfeed_recreated_with_a_larger_size_expands_the_existing_claim(env):
    env.delete(OUTFEED, "hub")
    await resize(env, "40GiB")
    assert claimed(env) == "40Gi"


async def test_manually_scaled_down_statefulset_does_not_block_expansion(env):
    body = env.kube.get(STATEFUL_SET, "hub-outfeed")
    body["spec"]["replicas"] = 0
    await resize(env, "40GiB")
    assert claimed(env) == "40Gi"


async def test_foreign_statefulset_without_volumes_is_reported_as_name_taken():
    harness = OperatorHarness()
    metadata = {"name": "hub-outfeed", "namespace": "news"}
    harness.kube.put(
        {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": {"template": {"metadata": {}}}}
    )
    harness.apply(spill(), outfeed())
    await harness.settle()
    assert harness.ready(OUTFEED, "hub") == ("False", "NameTaken")


@pytest.mark.slow
async def test_reduced_storage_size_is_reported_and_can_be_undone(env):
    await resize(env, "10GiB")
    assert env.condition(OUTFEED, "hub", "Degraded") == ("True", "StorageShrunk")
    assert "set the storage size to 20GiB or more" in degraded(env)["message"]
    assert claimed(env) == "20Gi"
    await resize(env, "20GiB")
    assert env.condition(OUTFEED, "hub", "Degraded")[0] == "False"


def degraded(harness):
    return next(each for each in harness.kube.get(OUTFEED, "hub")["status"]["conditions"] if each["type"] == "Degraded")


def refuse_expansion(harness):
    for _ in range(50):
        harness.kube.fail("patch", VOLUME_CLAIM, ForbiddenError, 403)


def put_claim(harness, name, size):
    metadata, spec = {"name": name, "namespace": "news"}, {"resources": {"requests": {"storage": size}}}
    harness.kube.put({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec})


async def test_a_refused_expansion_is_reported_once_with_the_remedy(env):
    refuse_expansion(env)
    await resize(env, "40GiB")
    first = degraded(env)
    assert (first["status"], first["reason"]) == ("True", "StorageNotResizable")
    assert "set the storage size back to 20GiB" in first["message"]
    assert env.ready(OUTFEED, "hub")[0] == "True"
    env.clock.advance(120)
    await env.verify()
    assert degraded(env) == first
    assert env.kube.events().count(("hub", "StorageNotResizable")) == 1


async def test_a_refused_expansion_blocks_no_other_change(env):
    refuse_expansion(env)
    env.apply(outfeed(storage={"size": "40GiB"}, pod={"priorityClassName": "high"}))
    await env.settle()
    assert env.kube.get(STATEFUL_SET, "hub-outfeed")["spec"]["template"]["spec"]["priorityClassName"] == "high"


@pytest.mark.slow
async def test_a_refused_expansion_is_undone_by_restoring_the_size(env):
    refuse_expansion(env)
    await resize(env, "40GiB")
    await resize(env, "20GiB")
    assert env.condition(OUTFEED, "hub", "Degraded")[0] == "False"
    assert template_size(env.kube.get(STATEFUL_SET, "hub-outfeed")) == 20 * 2**30


async def test_a_refused_expansion_is_tried_again(env):
    env.kube.fail("patch", VOLUME_CLAIM, ForbiddenError, 403)
    await resize(env, "40GiB")
    await env.verify()
    assert claimed(env) == "40Gi"
    assert env.condition(OUTFEED, "hub", "Degraded")[0] == "False"


async def test_an_expansion_that_succeeded_in_part_can_be_undone():
    harness = OperatorHarness()
    put_claim(harness, "data-shop-store-0", "40Gi")
    put_claim(harness, "data-shop-store-1", "20Gi")
    body = find_one(objects_of_store(store(mirrors=1)), "StatefulSet")
    body["metadata"]["namespace"] = "news"
    claims, _ = await find_claims(harness.world, body)
    assert len(claims) == 2
    assert await resize_claims(harness.world, body, claims) == []


async def test_a_refused_expansion_of_a_spill_is_reported_and_can_be_undone():
    harness = OperatorHarness()
    put_claim(harness, "data-main-valkey-0", "8Gi")
    harness.apply(spill(managed={"storage": "8GiB"}))
    await harness.settle()
    refuse_expansion(harness)
    for size, expected in (("16GiB", ("True", "StorageNotResizable")), ("8GiB", ("False", "AsExpected"))):
        harness.apply(spill(managed={"storage": size}))
        await harness.settle()
        assert harness.condition(SPILL, "main", "Degraded") == expected
        assert harness.ready(SPILL, "main")[0] == "True"


async def test_invalid_pod_template_does_not_cause_statefulset_deletion(env):
    env.kube.fail("patch", STATEFUL_SET, InvalidError, 422)
    env.apply(outfeed(storage={"size": "40GiB"}, pod={"priorityClassName": "high"}))
    with pytest.raises(InvalidError):
        await env.settle()
    assert env.kube.get(STATEFUL_SET, "hub-outfeed")


@pytest.mark.quick("valkey-main-valkey")
@pytest.mark.parametrize(("section", "name"), [("service", "hub-outfeed"), ("valkey", "main-valkey")])
async def test_new_default_storage_class_recreates_only_the_statefulset(section, name):
    harness = OperatorHarness()
    harness.apply(spill(managed={}), outfeed())
    await harness.settle()
    template = harness.kube.get(STATEFUL_SET, name)["spec"]["template"]
    harness.settings = settings(namespaces=["news"], **{section: {"storageClass": "fast"}})
    harness.restart()
    await harness.settle()
    assert [write for write in harness.kube.writes if "delete" in write] == [f"delete StatefulSet/news/{name} Orphan"]
    spec = harness.kube.get(STATEFUL_SET, name)["spec"]
    assert spec["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "fast"
    assert spec["template"] == template


@pytest.mark.quick(
    "Pending-source1-storage1-StoragePending",
    "Pending-source2-storage2-AsExpected",
    "Pending-source3-storage3-StorageShrunk",
)
@pytest.mark.parametrize(
    ("phase", "source", "storage", "reason"),
    [
        ("Pending", {}, {"size": "10GiB"}, "StoragePending"),
        ("Pending", {}, {"storageClassName": "other"}, "StoragePending"),
        ("Pending", {}, {"size": "20GiB"}, "AsExpected"),
        ("Pending", {"dataSource": {"name": "snapshot"}}, {"size": "10GiB"}, "StorageShrunk"),
        ("Bound", {}, {"size": "10GiB"}, "StorageShrunk"),
    ],
)
async def test_only_an_outdated_claim_without_data_is_proposed_for_deletion(env, phase, source, storage, reason):
    body = env.kube.get(VOLUME_CLAIM, "data-hub-outfeed-0")
    env.apply(merged(body, {"spec": source, "status": {"phase": phase}}), outfeed(storage=storage))
    await env.verify()
    assert env.condition(OUTFEED, "hub", "Degraded")[1] == reason


INFEASIBLE = {"allocatedResourceStatuses": {"storage": "ControllerResizeInfeasible"}}
NO_ROOM = {"conditions": [{"type": "ControllerResizeError", "status": "True", "message": "the pool has no room"}]}


async def report_volume(harness, capacity, **status):
    """Write the claim's status as a storage driver would."""
    body = harness.kube.get(VOLUME_CLAIM, "data-hub-outfeed-0")
    harness.kube.put(body | {"status": {"phase": "Bound", "capacity": {"storage": capacity}, **status}})
    await harness.verify()


@pytest.mark.parametrize(("status", "cause"), [(INFEASIBLE, "ResizeInfeasible"), (NO_ROOM, "the pool has no room")])
async def test_expansion_that_the_driver_refuses_is_reported_and_can_be_undone(env, status, cause):
    await resize(env, "300GiB")
    await report_volume(env, "20Gi", **status)
    assert degraded(env)["reason"] == "StorageNotResizable"
    assert "set the storage size back to 20GiB" in degraded(env)["message"]
    assert cause in degraded(env)["message"]
    await resize(env, "20GiB")
    assert degraded(env)["status"] == "False"


async def test_refused_expansion_is_retried_with_a_smaller_size(env):
    await resize(env, "300GiB")
    await report_volume(env, "20Gi", **INFEASIBLE)
    await resize(env, "40GiB")
    assert claimed(env) == "40Gi"


@pytest.mark.quick("conditions1-delete its pod")
@pytest.mark.parametrize(
    ("conditions", "remedy"),
    [([], "kubectl describe pvc"), ([{"type": "FileSystemResizePending", "status": "True"}], "delete its pod")],
)
async def test_unfinished_expansion_is_reported_once_it_is_overdue(env, conditions, remedy):
    await resize(env, "40GiB")
    await report_volume(env, "20Gi", conditions=conditions)
    assert degraded(env)["status"] == "False"
    env.clock.advance(300)
    await env.verify()
    assert degraded(env)["reason"] == "StorageNotExpanded"
    assert remedy in degraded(env)["message"]
    await report_volume(env, "40Gi")
    assert degraded(env)["status"] == "False"


async def test_volume_that_is_already_large_enough_is_left_alone(env):
    await report_volume(env, "100Gi")
    refuse_expansion(env)
    await resize(env, "40GiB")
    assert degraded(env)["status"] == "False"
