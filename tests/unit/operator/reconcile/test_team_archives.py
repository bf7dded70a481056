"""A team archives queues of a shared Store as one of its StoreUsers, and learns nothing of other queues."""

import pytest

from forebay.pb.store.v1.store_pb2 import QueueStatus
from forebay_operator.conditions.common import find_condition
from forebay_operator.queue import Depth, Key
from support.kube.compaction_harness import CompactionHarness
from support.kube.operator_harness import resource, store, storequeue
from support.kube.teams import GRANT, child

TARGET = {"kind": "Store", "name": "shop", "namespace": "news"}
OTHER_GRANT = {"namespace": "blue", "virtualHost": "blue", "names": ["*"]}
ARCHIVE = {
    "job": "archive",
    "engine": "Job",
    "targetRef": TARGET,
    "userRef": {"name": "archiver"},
    "output": "/lake",
    "volumes": [{"claim": "lake", "path": "/lake"}],
}


class TeamHarness(CompactionHarness):
    def request(self, queue="red.jobs", **changes):
        spec = ARCHIVE | {"archive": {"queues": [queue], "interval": "30s"}} | changes
        self.apply(resource("Compaction", "lake", "red", **{name: value for name, value in spec.items() if value}))

    async def archive(self, queue="red.jobs", **changes):
        self.request(queue, **changes)
        await self.settle()

    def of_team(self, kind):
        return {key[2]: body for key, body in self.kube.objects.items() if key[:2] == (kind, "red")}

    @property
    def status(self):
        return self.of_team("Compaction")["lake"]["status"]

    @property
    def ready(self):
        return find_condition(self.status["conditions"], "Ready")


@pytest.fixture
def declared():
    """The Store, its queues and the users of a team, none of which is reconciled yet."""
    harness = TeamHarness(namespaces=["news", "red"])
    harness.apply(store(grants=[OTHER_GRANT, GRANT], virtualHosts=[{"name": "blue"}]))
    harness.apply(storequeue("payroll"), storequeue("events"), child("StoreQueue", "red.jobs"))
    harness.apply(child("StoreUser", "archiver", permissions=[{"read": ".*"}]), child("StoreUser", "idle"))
    harness.apply(child("StoreUser", "stranger", storeRef={"name": "shop"}))
    harness.apply(child("StoreUser", "greedy", permissions=[{"read": ".*"}], tags=["administrator"]))
    return harness


@pytest.fixture
async def env(declared):
    await declared.settle()
    declared.service("shop", "store").queues = [QueueStatus(name=name, ready=77) for name in ("red.jobs", "payroll")]
    await declared.verify()
    return declared


@pytest.mark.slow
async def test_job_has_only_the_certificate_of_its_user(env):
    before = env.of_team("Secret").keys()
    await env.archive()
    [job] = env.of_team("Job").values()
    pod = job["spec"]["template"]["spec"]
    assert [each["secret"]["secretName"] for each in pod["volumes"] if "secret" in each] == ["archiver-storeuser"]
    assert "shop=shop-store.news.svc:7672" in pod["containers"][0]["command"]
    assert env.of_team("Secret").keys() == before


@pytest.mark.parametrize(
    ("changes", "reason", "message"),
    [
        ({}, "SecretMissing", "has no certificate yet"),
        ({"queue": "payroll"}, "NotGranted", "'payroll' is not granted"),
        ({"queue": "events"}, "NotGranted", "'events' is not granted for archiving"),
        ({"userRef": {"name": "greedy"}}, "NotGranted", "StoreUser greedy (spec.userRef): spec.tags"),
        (
            {"job": "replay", "archive": None, "replay": {"input": "/lake", "allQueues": True}},
            "AccessDenied",
            "may not publish",
        ),
        ({"queue": "absent"}, "NotGranted", "'absent' is not granted"),
        ({"queue": "eu::red.jobs"}, "NotGranted", "is not granted"),
        ({"queue": "red.typo"}, "TargetMissing", "no StoreQueue red.typo"),
        ({"targetRef": TARGET | {"name": "absent"}}, "NotGranted", "no Store news/absent admits namespace red"),
        ({"targetRef": TARGET | {"namespace": "unmanaged"}}, "NotGranted", "correct spec.targetRef"),
        ({"userRef": None}, "Invalid", "spec.userRef: is required"),
        ({"userRef": {"name": "absent"}}, "TargetMissing", "StoreUser absent"),
        ({"userRef": {"name": "idle"}}, "AccessDenied", "may not read 'red.jobs'"),
        ({"userRef": {"name": "stranger"}}, "Invalid", "belongs to another Store"),
        (
            {"archive": {"queues": ["red.jobs"], "additionalStores": [{"name": "other", "queues": ["payroll"]}]}},
            "Invalid",
            "only one Store",
        ),
    ],
)
async def test_no_job_starts_beyond_the_grant_or_the_users_permissions(declared, changes, reason, message):
    declared.request(**changes)
    await declared.reconciler.reconcile(Key("Compaction", "red", "lake"), Depth.RECONCILE)
    assert (declared.ready.reason, declared.of_team("Job")) == (reason, {})
    assert message in declared.ready.message


async def test_grant_of_another_namespace_admits_no_job(declared):
    declared.apply(store(grants=[GRANT | {"namespace": "blue"}]))
    declared.request()
    await declared.reconciler.reconcile(Key("Compaction", "red", "lake"), Depth.RECONCILE)
    assert (declared.ready.reason, declared.of_team("Job")) == ("NotGranted", {})


@pytest.mark.parametrize(("queue", "lag"), [("red.jobs", 77), ("payroll", None)])
@pytest.mark.slow
async def test_status_shows_the_depth_of_granted_queues_only(env, queue, lag):
    await env.archive(queue)
    assert [each.get("lag") for each in env.status["archive"]["queues"]] == [lag]


@pytest.mark.slow
async def test_depth_of_a_granted_queue_starts_a_run(env):
    await env.archive(archive={"queues": ["red.jobs"]}, threshold={"messages": 77})
    assert env.status["lastRun"]["trigger"] == "Threshold"


@pytest.mark.slow
async def test_revoked_grant_is_reported_and_earns_no_other_certificate(env):
    await env.archive()
    env.apply(store(grants=[]))
    await env.settle()
    assert env.ready.reason == "NotGranted"
    assert "lake-compaction-tls" not in env.of_team("Secret")
