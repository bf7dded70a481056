from dataclasses import replace

import pytest
import yaml

from forebay.api.spill_usage import SpillUsage
from forebay.api.v1alpha1.status import SpillStatus
from forebay.pb.config.v1.config_pb2 import SpillBacklog
from forebay.runtime import Degradation
from forebay_operator.errors import ForbiddenError
from forebay_operator.kube.kinds import ANNOUNCER, JOB, OUTFEED, POD, SECRET, SPILL, STATEFUL_SET
from forebay_operator.queue import Depth
from forebay_operator.reconcile.secret_store import secret_bytes
from forebay_operator.resources import SpillNames
from support.common.environment import CHECKOUT
from support.kube.operator_harness import HUB, MAIN, OperatorHarness, announcer, outfeed, spill


@pytest.fixture
def env():
    return OperatorHarness()


@pytest.fixture
async def managed(env):
    """A managed Spill with an Outfeed that uses it."""
    env.apply(spill(managed={"storage": "2GiB"}), outfeed())
    await env.settle()
    await env.verify()
    return env


@pytest.fixture
async def purging(managed):
    """Delete the Outfeed and wait until its purge Job is created."""
    managed.delete_and_purge(OUTFEED, "hub")
    await managed.settle()
    return managed


def services(env):
    return [service["name"] for service in env.kube.get(SPILL, "main")["status"]["services"]]


def jobs(env):
    return [name for kind, _, name in env.kube.objects if kind == JOB.kind]


async def test_managed_spill_becomes_ready_and_lists_its_outfeed(managed):
    assert managed.ready(SPILL, "main")[0] == "True"
    assert managed.ready(OUTFEED, "hub")[0] == "True"
    assert services(managed) == ["hub"]


@pytest.mark.slow
async def test_status_names_the_largest_backlogs_with_their_service(managed):
    sizes = {"peer small": 1000, "peer east": 1_234_567, "peer " + "x" * 300: 99_000_000}
    backlogs = tuple(SpillBacklog(name=name, memory_bytes=size) for name, size in sizes.items())
    observed = managed.reconciler.outfeeds.states[HUB]
    observed.views = [replace(view, spill_backlogs=backlogs) for view in observed.views]
    await managed.reconciler.spills.reconcile(MAIN, Depth.OBSERVE)
    status = managed.kube.get(SPILL, "main")["status"]
    SpillStatus.model_validate(status)
    assert [each["memoryBytes"] for each in status["largestBacklogs"]] == [99_000_000, 1_200_000]
    assert status["largestBacklogs"][1] == {
        "kind": "Outfeed",
        "service": "hub",
        "name": "peer east",
        "memoryBytes": 1_200_000,
    }


@pytest.mark.slow
async def test_valkey_password_is_unchanged_by_an_operator_restart(managed):
    before = secret_bytes(managed.kube.get(SECRET, "main-valkey"))
    managed.restart()
    await managed.settle()
    assert secret_bytes(managed.kube.get(SECRET, "main-valkey")) == before


@pytest.mark.slow
async def test_regenerated_password_rolls_the_valkey_pod(managed):
    def annotations():
        return managed.kube.get(STATEFUL_SET, "main-valkey")["spec"]["template"]["metadata"]["annotations"]

    before = annotations()
    managed.kube.remove(SECRET.kind, "news", "main-valkey")
    await managed.verify()
    assert annotations() != before


@pytest.mark.slow
@pytest.mark.parametrize("damage", ["/w==", ""], ids=["no text", "empty"])
async def test_empty_or_undecodable_valkey_password_is_replaced(managed, damage):
    managed.kube.get(SECRET, "main-valkey")["data"]["password"] = damage
    await managed.verify()
    data = secret_bytes(managed.kube.get(SECRET, "main-valkey"))
    assert len(data["password"]) > 30
    assert data["password"].decode() in data["url"].decode()


async def test_valkey_password_appears_only_in_secrets(managed):
    password = secret_bytes(managed.kube.get(SECRET, "main-valkey"))["password"].decode()
    others = {key: body for key, body in managed.kube.objects.items() if key[0] != SECRET.kind}
    assert password not in str(others)


@pytest.mark.slow
async def test_interrupted_valkey_creation_is_completed_after_an_operator_restart(env):
    env.apply(spill(managed={}), outfeed())
    while not env.kube.objects.get(("Secret", "news", "main-valkey")):
        env.clock.advance(env.queue.wait())
        await env.reconcile(*env.queue.take())
    env.kube.remove(STATEFUL_SET.kind, "news", "main-valkey")
    env.restart()
    await env.settle()
    await env.verify()
    assert env.ready(SPILL, "main")[0] == "True"


@pytest.mark.slow
async def test_nothing_is_purged_while_a_pod_of_the_service_still_runs(managed):
    pod = managed.kube.objects[POD.kind, "news", "hub-outfeed-0"]
    managed.delete_and_purge(OUTFEED, "hub")
    managed.kube.objects[POD.kind, "news", "hub-outfeed-0"] = pod
    for _ in range(10):
        managed.clock.advance(managed.queue.wait())
        await managed.reconcile(*managed.queue.take())
    assert jobs(managed) == []
    managed.kube.remove(POD.kind, "news", "hub-outfeed-0")
    await managed.settle()
    assert len(jobs(managed)) == 1


@pytest.mark.slow
async def test_the_keys_of_a_deleted_service_are_retained_for_a_week(managed):
    managed.delete(OUTFEED, "hub")
    await managed.settle()
    managed.clock.advance(6 * 86400)
    managed.restart()
    await managed.settle()
    assert (services(managed), jobs(managed), managed.ready(SPILL, "main")[0]) == (["hub"], [], "True")
    managed.clock.advance(86400)
    await managed.verify()
    assert len(jobs(managed)) == 1


@pytest.mark.slow
async def test_purge_request_applies_only_to_the_deleted_services_that_it_lists(managed):
    managed.apply(outfeed("unlisted"), outfeed("alive"))
    await managed.settle()
    uids = {name: managed.kube.get(OUTFEED, name)["metadata"]["uid"] for name in ("hub", "unlisted", "alive")}
    listed = f"{uids['hub']},{uids['alive']}, {uids['unlisted']}0"
    managed.annotate(SPILL, "main", **{"forebay.dev/purge": listed})
    managed.delete(OUTFEED, "hub")
    managed.delete(OUTFEED, "unlisted")
    await managed.settle()
    assert jobs(managed) == [SpillNames("Spill", "news", "main").purge(uids["hub"])]


@pytest.mark.slow
async def test_deleted_service_leaves_the_spill_status_when_its_purge_job_completes(purging):
    (job,) = jobs(purging)
    assert services(purging) == ["hub"]
    purging.kube.get(JOB, job)["status"] = {"conditions": [{"type": "Complete", "status": "True"}]}
    purging.deliver_event(purging.kube.get(JOB, job))
    await purging.settle()
    assert services(purging) == []


async def test_foreign_job_with_the_name_of_a_purge_job_does_not_count_as_the_purge(purging):
    job = purging.kube.get(JOB, *jobs(purging))
    job["status"] = {"conditions": [{"type": "Complete", "status": "True"}]}
    job["metadata"] |= {"ownerReferences": [], "labels": {}}
    await purging.verify()
    assert services(purging) == ["hub"]


@pytest.mark.slow
async def test_failed_purge_job_is_recreated_after_cleanup(purging):
    (job,) = jobs(purging)
    purging.kube.get(JOB, job)["status"] = {"conditions": [{"type": "Failed", "status": "True"}]}
    await purging.verify()
    assert services(purging) == ["hub"]
    purging.kube.remove(JOB.kind, "news", job)
    await purging.verify()
    assert jobs(purging) == [job]


@pytest.mark.slow
async def test_recreated_service_gets_a_separate_entry_in_the_spill_status(purging):
    purging.apply(outfeed())
    await purging.settle()
    assert services(purging) == ["hub", "hub"]
    assert purging.ready(OUTFEED, "hub")[0] == "True"


async def test_deleting_a_spill_leaves_its_outfeed_reporting_spill_missing(managed):
    managed.delete(SPILL, "main")
    await managed.settle()
    assert MAIN not in managed.known
    assert HUB in managed.known
    assert managed.ready(OUTFEED, "hub") == ("False", "SpillMissing")


@pytest.mark.slow
async def test_paused_spill_is_not_reconciled(managed):
    managed.annotate(SPILL, "main", **{"forebay.dev/paused": "true"})
    await managed.settle()
    managed.kube.remove(STATEFUL_SET.kind, "news", "main-valkey")
    await managed.verify()
    assert managed.condition(SPILL, "main", "Paused")[0] == "True"
    assert (STATEFUL_SET.kind, "news", "main-valkey") not in managed.kube.objects


async def test_spill_reports_a_missing_secret_until_it_is_created(env):
    env.apply(spill(urlFrom={"secretRef": {"name": "redis", "key": "url"}}), outfeed())
    await env.settle()
    assert env.ready(SPILL, "main") == ("False", "SecretMissing")
    metadata = {"name": "redis", "namespace": "news"}
    data = {"url": "cmVkaXM6Ly9yZWRpcy5leGFtcGxlOjYzNzkvMA=="}
    env.kube.put({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data})
    await env.verify()
    assert env.ready(SPILL, "main")[1] != "SecretMissing"
    assert env.ready(OUTFEED, "hub")[0] == "True"


@pytest.mark.slow
async def test_known_announcer_is_not_purged_when_listing_is_forbidden(managed):
    managed.apply(announcer(spillRef={"name": "main"}))
    await managed.settle()
    managed.kube.fail("list", ANNOUNCER, ForbiddenError, 403)
    managed.queue.put(MAIN, Depth.VERIFY)
    with pytest.raises(ForbiddenError):
        await managed.settle()
    assert len(services(managed)) == 2
    assert jobs(managed) == []


@pytest.mark.slow
async def test_changed_spill_is_reconciling_until_its_pod_is_replaced(managed):
    async def report(current, update):
        body = managed.kube.get(STATEFUL_SET, "main-valkey")
        revisions = {"currentRevision": current, "updateRevision": update}
        managed.apply(body | {"status": {"observedGeneration": body["metadata"]["generation"], **revisions}})
        await managed.verify()
        return managed.condition(SPILL, "main", "Reconciling")

    await report("a", "a")
    managed.apply(spill(managed={"storage": "2GiB", "pod": {"nodeSelector": {"zone": "b"}}}))
    await managed.settle()
    assert managed.condition(SPILL, "main", "Reconciling") == await report("a", "b") == ("True", "Rolling")
    assert await report("b", "b") == ("", "")


async def test_filling_spill_gets_one_event_and_stays_healthy(managed):
    observed = managed.reconciler.outfeeds.states[HUB]
    backlogs = (SpillBacklog(name="peer east", memory_bytes=9_000_000),)
    for used in (74, 75, 91):
        managed.clock.advance(60)
        usage = SpillUsage(100, used)
        observed.views = [replace(view, spill_backlogs=backlogs, spill_usage=usage) for view in observed.views]
        await managed.reconciler.spills.reconcile(MAIN, Depth.OBSERVE)
        status = SpillStatus.model_validate(managed.kube.get(SPILL, "main")["status"])
        states = {each.type: each.status for each in status.conditions}
        assert (status.fill, states) == (used, {"Ready": "True", "Degraded": "False", "Filling": str(used >= 75)})
    assert "peer east of Outfeed hub (8.6 MiB)" in status.conditions[-1].message
    assert managed.kube.events().count(("main", "SpillFilling")) == 1


async def test_failed_rewrite_degrades_a_spill_and_other_warnings_are_only_noted(managed):
    observed = managed.reconciler.outfeeds.states[HUB]
    for reason, degraded in (("SpillRewriteFailed", "True"), ("SpillSyncSlow", "False")):
        warnings = (Degradation(reason, "the remedy", "Spill", "main"),)
        observed.views = [replace(view, warnings=warnings) for view in observed.views]
        await managed.reconciler.spills.reconcile(MAIN, Depth.OBSERVE)
        conditions = managed.kube.get(SPILL, "main")["status"]["conditions"]
        assert {each["type"]: each["status"] for each in conditions} == {"Ready": "True", "Degraded": degraded}
        assert sum("the remedy" in each["message"] for each in conditions) == 1


@pytest.mark.slow
async def test_spill_can_be_recreated_as_an_external_one_while_its_service_is_stopped(managed):
    services = managed.kube.get(SPILL, "main")["status"]["services"]
    managed.annotate(OUTFEED, "hub", **{"forebay.dev/paused": "true"})
    await managed.settle()
    before = managed.kube.get(STATEFUL_SET, "hub-outfeed")
    managed.apply(before | {"spec": before["spec"] | {"replicas": 0}})
    managed.delete(SPILL, "main")
    await managed.settle()
    managed.apply(spill(url="redis+sentinel://sentinel:26379/forebay/0"))
    await managed.verify()
    assert managed.kube.get(STATEFUL_SET, "hub-outfeed")["spec"]["replicas"] == 0
    managed.annotate(OUTFEED, "hub", **{"forebay.dev/paused": "false"})
    await managed.settle()
    after = managed.kube.get(STATEFUL_SET, "hub-outfeed")
    assert after["spec"]["replicas"] == 1
    assert after["spec"]["template"] != before["spec"]["template"]
    assert managed.kube.get(SPILL, "main")["status"]["services"] == services


@pytest.mark.slow
@pytest.mark.parametrize("example", ["quickstart", "sharding"])
async def test_example_applies_over_its_released_version_without_resizing_the_volume(env, example):
    current = yaml.safe_load((CHECKOUT / "examples" / example / "spill.yaml").read_text())["spec"]["managed"]
    claims = []
    for managed in ({"storage": "1GiB"}, current):
        env.apply(spill(managed=managed))
        await env.settle()
        claims.append(env.kube.get(STATEFUL_SET, "main-valkey")["spec"]["volumeClaimTemplates"])
    assert claims[0] == claims[1]
    assert env.condition(SPILL, "main", "Degraded")[0] == "False"
