from base64 import b64encode

import pytest

from forebay_operator.errors import (
    ConflictError,
    ForbiddenError,
    NamespaceTerminatingError,
    PendingError,
    ReconcileError,
)
from forebay_operator.kube.kinds import (
    OUTFEED,
    PEERFEED,
    POD,
    SECRET,
    SERVICE,
    SPILL,
)
from support.kube.operator_harness import HUB, auth, outfeed, peerfeed, secret, spill, stored


async def test_stored_but_undelivered_config_reaches_the_pod_after_an_operator_restart(running):
    running.service().reachable = False
    running.apply(peerfeed("third"))
    await running.settle()
    assert running.service().peers() == {"east", "west"}
    running.restart()
    running.service().reachable = True
    await running.settle()
    assert running.service().peers() == {"east", "west", "third"}


async def test_config_secret_write_is_retried_after_a_conflict(running):
    running.apply(peerfeed("third"))
    running.kube.fail("patch", SECRET)
    with pytest.raises(ConflictError):
        await running.settle()
    await running.settle()
    assert running.service().peers() == {"east", "west", "third"}


async def test_config_is_not_written_when_listing_peerfeeds_fails(running):
    before = stored(running)
    running.restart()
    running.kube.fail("list", PEERFEED, ForbiddenError, 403)
    running.apply(outfeed(storage={"size": "30GiB"}))
    with pytest.raises(ForbiddenError):
        await running.settle()
    assert stored(running) == before


async def test_foreign_service_with_a_conflicting_name_is_reported_and_not_modified(harness):
    foreign = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "hub-outfeed", "namespace": "news"}}
    harness.kube.put({**foreign, "spec": {"ports": []}})
    harness.apply(spill(), outfeed())
    await harness.settle()
    assert harness.ready(OUTFEED, "hub") == ("False", "NameTaken")
    assert harness.kube.get(SERVICE, "hub-outfeed")["spec"] == {"ports": []}


async def test_config_stored_concurrently_by_another_operator_is_not_overwritten(running):
    """Simulate this operator stalling after it has read the peers."""
    find = running.kube.find
    secret = running.kube.get(SECRET, "hub-outfeed-config")

    async def stall(kind, namespace, name):
        found = await find(kind, namespace, name)
        if kind is OUTFEED:
            running.kube.find = find
            running.kube.put({**secret, "data": {**secret["data"], "revision": "OTk="}})
        return found

    running.kube.find = stall
    running.apply(peerfeed("third"))
    with pytest.raises(ConflictError):
        await running.settle()
    assert stored(running)[0] == 99
    await running.settle()
    assert stored(running) == (100, {"east", "west", "third"})


@pytest.mark.quick("''")
@pytest.mark.parametrize("content", ["", "0", "x", "9" * 40, "-1"], ids=repr)
async def test_invalid_stored_revision_is_repaired_even_if_no_pod_reports_one(running, content):
    """Otherwise a pod would start unconfigured and never receive a configuration."""
    body = running.kube.get(SECRET, "hub-outfeed-config")
    body["data"]["revision"] = b64encode(content.encode()).decode()
    running.pods.services.clear()
    await running.verify()
    assert stored(running)[0] > 0
    assert running.service().peers() == {"east", "west"}


async def test_peerfeed_without_an_outfeed_ref_blocks_config_writes(running):
    """This can happen when the CRD is replaced by another version, while the peers still exist."""
    before = stored(running)
    body = running.kube.get(PEERFEED, "east")
    del body["spec"]["outfeedRef"]
    running.deliver_event(body)
    running.apply(outfeed(storage={"size": "30GiB"}))
    with pytest.raises(ReconcileError, match="Peerfeed east has no spec"):
        await running.settle()
    assert stored(running) == before


async def test_unknown_spec_field_does_not_block_reconciliation(running):
    running.apply(outfeed(ofANewerVersion=True))
    running.apply(peerfeed("third"))
    await running.settle()
    assert running.ready(OUTFEED, "hub")[0] == "True"
    assert running.service().peers() == {"east", "west", "third"}


async def test_recreated_outfeed_waits_for_old_objects_without_a_name_taken_event(running):
    before = running.kube.get(OUTFEED, "hub")
    running.kube.remove(OUTFEED.kind, "news", "hub")
    running.apply(outfeed())
    for _ in range(2):
        with pytest.raises(PendingError):
            await running.settle()
    assert "NameTaken" not in {reason for _, reason in running.kube.events()}
    running.collect(before["metadata"]["uid"])
    await running.settle()
    assert running.ready(OUTFEED, "hub")[0] == "True"
    assert running.service().peers() == {"east", "west"}


@pytest.mark.quick("debug-hub-outfeed-0-None")
@pytest.mark.parametrize(
    ("name", "uid"), [("debug-hub-outfeed-0", None), ("hub-outfeed-x", None), ("hub-outfeed-0", "of a namesake")]
)
async def test_pod_with_a_foreign_name_or_owner_uid_is_not_called(running, name, uid):
    pod = running.kube.get(POD, "hub-outfeed-0")
    labels = pod["metadata"]["labels"] | ({"forebay.dev/uid": uid} if uid else {})
    running.kube.remove(POD.kind, "news", "hub-outfeed-0")
    running.kube.put({**pod, "metadata": {**pod["metadata"], "name": name, "labels": labels}})
    running.run_pods = lambda: None
    await running.verify()
    assert running.reconciler.outfeeds.states[HUB].clients == []


async def test_terminating_namespace_causes_no_events_status_writes_or_retries(running):
    await running.verify()
    running.kube.writes.clear()
    running.kube.remove(SECRET.kind, "news", "hub-outfeed-client-kubectl")
    running.kube.fail("create", SECRET, NamespaceTerminatingError, 403)
    await running.verify()
    assert running.outcomes[HUB] == "ok"
    assert [write for write in running.kube.writes if "Event" in write or "Outfeed" in write] == []


async def test_deleting_all_resources_clears_the_reconciler_caches(running):
    running.kube.put(secret("login", password=""))
    running.apply(peerfeed("east", auth=auth("login")))
    await running.settle()
    for kind, name in ((PEERFEED, "east"), (PEERFEED, "west"), (OUTFEED, "hub"), (SPILL, "main")):
        running.delete(kind, name)
    await running.settle()
    context = running.world
    assert context.known == set()
    assert running.reconciler.outfeeds.states == running.reconciler.spills.states == {}
    assert context.objects._applied == context.secret_cache._cached == context.dependents._needs == {}
