"""Continuous archives, against a fake API server, fake pods and a fake driver."""

from base64 import b64decode
from datetime import datetime, timedelta

import pytest
from cryptography import x509
from prometheus_client import CollectorRegistry

from forebay.api.v1alpha1.status import ArchiveProgress, CompactionStatus
from forebay.pb.store.v1.store_pb2 import QueueStatus
from forebay_operator.compactions.run import format_time
from forebay_operator.kube.kinds import COMPACTION, JOB, NETWORK_POLICY, POD, SECRET, SPARK_APPLICATION, STORE_QUEUE
from forebay_operator.metrics import ArchiveCollector
from forebay_operator.pods.driver_client import DriverError
from forebay_operator.queue import Depth
from support.kube.compaction_harness import DAY, CompactionHarness
from support.kube.operator_harness import NAMESPACE, SHOP, resource, settings, store, storequeue
from support.kube.store_readers import SPEC

COMMITTED = "2026-11-28T00:00:30Z"
EAST = {"additionalStores": [{"name": "east", "queues": ["orders-east"]}]}


class ArchiveHarness(CompactionHarness):
    answer = None
    """What the fake driver returns; None if it does not answer."""

    def restart(self):
        super().restart()
        self.reconciler.compactions.monitor.fetch = self.fetch

    async def fetch(self, address):
        assert str(address) == "192.0.2.9:7690"
        if self.answer is None:
            raise DriverError("no answer")
        return ArchiveProgress.model_validate(self.answer)

    async def archive(self, archive=(), **spec):
        self.compact(**SPEC, archive={"queues": ["orders"], "interval": "30s", **dict(archive)}, **spec)
        await self.settle()

    @property
    def run(self):
        return self.status["lastRun"]["name"]

    async def start_driver(self):
        await self.set_driver_status(self.run, podIP="192.0.2.9")
        await self.set_driver_status(self.run, component="executor")
        await self.set_spark_state(self.run, "RUNNING")

    async def report(self, **queue):
        self.answer = {"figures": {"rows": 7}, "queues": [{"store": "shop", "queue": "orders", "lag": 0, **queue}]}
        await self.wait(5)

    async def set_depth(self, messages):
        self.pods.service("shop-store-0").queues = (QueueStatus(name="orders", ready=messages),)
        self.queue.put(SHOP, Depth.OBSERVE)
        await self.wait(10)

    async def crash(self):
        """Fail the active run, and return the seconds until its restart is due."""
        self.answer = None
        await self.finish("FAILED", "Error: the disk is full", 1)
        due, ended = self.status["nextRun"], self.status["lastRun"]["ended"]
        return (datetime.fromisoformat(due) - datetime.fromisoformat(ended)).total_seconds()

    def metric(self, name):
        registry = CollectorRegistry()
        registry.register(ArchiveCollector(self.reconciler.compactions.archives))
        labels = {"compaction": "news/nightly", "store": "shop", "queue": "orders"}
        return registry.get_sample_value(f"forebay_operator_archive_{name}", labels)

    def message(self, condition):
        return next(each["message"] for each in self.status["conditions"] if each["type"] == condition)


@pytest.fixture
async def env():
    world = ArchiveHarness()
    await world.begin()
    world.apply(store(), storequeue("orders"))
    await world.settle()
    return world


async def add_east(harness, **spec):
    harness.apply(store("east", **spec), resource("StoreQueue", "orders-east", storeRef={"name": "east"}))
    await harness.settle()


@pytest.mark.slow
async def test_continuous_run_stays_active_past_the_deadline_and_an_operator_restart(env):
    await env.archive(deadline="1m")
    await env.start_driver()
    await env.report(lastCommit=COMMITTED)
    [name] = env.runs()
    env.restart()
    await env.wait(3600)
    assert env.runs() == [name]
    assert env.kube.get(SPARK_APPLICATION, name)["spec"]["restartPolicy"] == {"type": "Never"}
    assert env.conditions() == {
        "Ready": ("True", "Continuous"),
        "Progressing": ("True", "Archiving"),
        "Degraded": ("False", "AsExpected"),
    }
    CompactionStatus.model_validate(env.status)


@pytest.mark.slow
async def test_continuous_archive_is_ready_only_while_it_archives(env):
    await env.archive()
    assert env.conditions()["Ready"] == ("False", "NotArchiving")
    await env.start_driver()
    await env.report()
    assert env.conditions()["Ready"] == ("True", "Continuous")
    await env.crash()
    assert env.conditions()["Ready"] == ("False", "NotArchiving")
    assert "the disk is full" in env.message("Ready")


@pytest.mark.slow
async def test_earlier_failure_does_not_return_when_a_healthy_driver_stops(env):
    await env.archive()
    await env.wait(await env.crash() + 5)
    await env.start_driver()
    assert env.conditions()["Degraded"] == ("True", "RunFailed")
    await env.report()
    await env.set_driver_status(env.run, phase="Succeeded")
    assert env.conditions()["Ready"] == ("False", "NotArchiving")
    assert env.conditions()["Degraded"] == ("False", "AsExpected")


@pytest.mark.slow
async def test_archive_has_a_small_heap_unless_its_size_is_set(env):
    await env.archive(executor={"memory": "1GiB"})
    spec = env.kube.get(SPARK_APPLICATION, env.run)["spec"]
    assert (spec["driver"]["memory"], spec["executor"]["memory"]) == ("512m", "1024m")


@pytest.mark.slow
async def test_archive_of_a_store_with_larger_messages_gets_more_memory(env):
    env.apply(store(messages={"maxSize": "32MiB"}))
    await env.archive()
    spec = env.kube.get(SPARK_APPLICATION, env.run)["spec"]
    assert spec["executor"]["memory"] == spec["sparkConf"]["spark.driver.minMemoryOverhead"] == "1024m"


@pytest.mark.slow
async def test_continuous_archive_job_has_no_deadline_and_no_retries(env):
    await env.archive(engine="Job")
    job = env.kube.get(JOB, env.run)["spec"]
    assert job["backoffLimit"] == 0
    assert "activeDeadlineSeconds" not in job


@pytest.mark.slow
async def test_restart_delays_double_up_to_five_minutes_and_start_over_after_a_steady_run(env):
    await env.archive()
    delays = []
    for _ in range(7):
        failed = env.run
        delays.append(await env.crash())
        due = env.status["nextRun"]
        await env.wait(delays[-1])
        assert env.run != failed
        assert env.status["lastRun"]["created"] >= due
    assert delays == [10, 20, 40, 80, 160, 300, 300]
    assert len(env.runs()) == 4
    await env.wait(600)
    assert await env.crash() == 10


@pytest.mark.slow
async def test_a_failure_is_reported_until_the_next_run_has_finished_a_round(env):
    await env.archive()
    await env.crash()
    await env.wait(10)
    await env.start_driver()
    await env.report(lag=None)
    assert env.conditions()["Degraded"] == ("True", "RunFailed")
    assert "the disk is full" in env.message("Degraded")
    await env.report()
    assert env.conditions()["Degraded"] == ("False", "AsExpected")


@pytest.mark.parametrize("ending", ["exits cleanly", "is deleted"])
@pytest.mark.slow
async def test_a_run_that_ends_without_failing_is_restarted(env, ending):
    await env.archive()
    first = env.run
    if ending == "is deleted":
        env.delete(SPARK_APPLICATION, first)
    else:
        await env.finish()
    await env.wait(20)
    assert env.run != first
    assert env.status["lastRun"]["state"] == "Pending"


@pytest.mark.slow
async def test_a_changed_spec_starts_its_run_once_the_old_driver_is_gone(env):
    await env.archive()
    await env.start_driver()
    first = env.run
    await env.archive({"bodySchema": "id BIGINT"})
    await env.wait(30)
    assert (env.runs(), env.status["lastRun"]["state"]) == ([], "Cancelled")
    env.delete(POD, f"{first}-driver-0")
    await env.settle()
    assert "--schema=id BIGINT" in env.kube.get(SPARK_APPLICATION, env.run)["spec"]["arguments"]


@pytest.mark.slow
async def test_suspend_stops_the_run_and_its_alerts_until_it_is_resumed(env):
    await env.archive()
    await env.set_depth(5)
    await env.archive(suspend=True)
    await env.wait(900)
    assert (env.runs(), env.status["archive"]["lag"], env.metric("lag_messages")) == ([], 5, None)
    await env.archive(suspend=False)
    assert (len(env.runs()), env.metric("lag_messages")) == (1, 5)


@pytest.mark.slow
async def test_a_schedule_replaces_a_continuous_run(env):
    await env.archive()
    await env.archive({"interval": None}, schedule="@hourly")
    assert (env.runs(), "archive" in env.status) == ([], False)
    await env.wait(3600)
    assert env.status["lastRun"]["trigger"] == "Schedule"


async def test_deleting_the_compaction_deletes_its_run_and_metrics(env):
    await env.archive()
    await env.set_depth(5)
    env.delete(COMPACTION, "nightly")
    await env.settle()
    assert (env.runs(), env.metric("lag_messages")) == ([], None)


@pytest.mark.slow
async def test_lag_keeps_growing_and_the_last_commit_stays_while_the_job_is_down(env):
    await env.archive()
    await env.start_driver()
    await env.report(lastCommit=COMMITTED)
    assert env.status["archive"]["figures"] == {"rows": 7}
    await env.crash()
    env.restart()
    await env.settle()
    await env.set_depth(1234)
    await env.wait(60)
    assert (env.status["archive"]["lag"], env.status["archive"]["lastCommit"]) == (1234, COMMITTED)
    assert env.metric("lag_messages") == 1234
    assert env.metric("last_commit_timestamp_seconds") == datetime.fromisoformat(COMMITTED).timestamp()


@pytest.mark.slow
async def test_progress_is_written_once_a_minute_except_for_the_first_commit(env):
    await env.archive()
    await env.start_driver()
    await env.report()
    await env.report(lastCommit=COMMITTED)
    assert env.status["archive"]["lastCommit"] == COMMITTED
    env.kube.writes.clear()
    for lag in range(1, 25):
        await env.report(lag=lag)
    assert len([write for write in env.kube.writes if "Compaction" in write]) == 2


@pytest.mark.slow
async def test_archive_is_degraded_by_a_failing_queue_or_an_unresponsive_driver(env):
    await env.archive()
    await env.start_driver()
    await env.report(error="the queue was recreated")
    assert env.conditions()["Degraded"] == ("True", "ArchiveFailing")
    assert env.message("Degraded") == "shop/orders: the queue was recreated"
    env.answer = None
    await env.wait(305)
    assert env.conditions()["Degraded"] == ("True", "StatusUnavailable")


@pytest.mark.slow
async def test_archive_is_degraded_while_many_rows_do_not_fit_the_schema(env):
    await env.archive()
    await env.start_driver()
    await env.report(misfitPercent=40)
    assert (env.conditions()["Degraded"], env.metric("misfit_ratio")) == (("True", "SchemaMismatch"), 0.4)
    await env.report(misfitPercent=2)
    assert env.conditions()["Degraded"] == ("False", "AsExpected")


@pytest.mark.slow
async def test_archive_with_a_gap_is_ready_and_degraded_until_that_is_cleared(env):
    await env.archive()
    await env.start_driver()
    await env.report(gaps=1, missingMessages=10, lastGap=COMMITTED)
    assert (env.conditions()["Ready"][0], env.conditions()["Degraded"]) == ("True", ("True", "ArchiveGaps"))
    assert (env.metric("gaps"), env.metric("missing_messages")) == (1, 10)
    await env.report()
    assert env.conditions()["Degraded"] == ("False", "AsExpected")


@pytest.mark.slow
async def test_only_the_status_port_is_open_to_other_pods(env):
    await env.archive()
    own, status = env.kube.get(NETWORK_POLICY, "nightly-compaction")["spec"]["ingress"]
    assert list(own["from"][0]) == ["podSelector"]
    assert status["ports"] == [{"port": 7690, "protocol": "TCP"}]


@pytest.mark.quick("True")
@pytest.mark.parametrize("is_queue_deleted", [False, True])
async def test_archive_certificate_is_renewed_without_restarting_the_run(env, is_queue_deleted):
    def expiry():
        chain = b64decode(env.kube.get(SECRET, "nightly-compaction-tls")["data"]["tls.crt"])
        return x509.load_pem_x509_certificate(chain).not_valid_after_utc

    await add_east(env)
    await env.archive(EAST)
    runs, first = env.runs(), expiry()
    if is_queue_deleted:
        env.delete(STORE_QUEUE, "orders-east")
    env.clock.advance((first - env.now()).total_seconds() - DAY)
    await env.verify()
    assert expiry() > first
    assert env.runs() == runs


@pytest.mark.slow
async def test_a_run_waits_for_every_store_and_its_access_rules(env):
    await env.archive(EAST)
    assert env.message("Ready").startswith("Store east does not exist")
    await add_east(env, access=[{"principal": "*", "methods": ["Publish"]}])
    assert (env.conditions()["Ready"], env.runs()) == (("False", "AccessDenied"), [])
    await add_east(env, access=[{"principal": "*"}])
    arguments = env.kube.get(SPARK_APPLICATION, env.run)["spec"]["arguments"]
    assert arguments[1:5:2] == ["--store", "--store"]
    assert arguments[2:6:2] == [f"{name}={name}-store.{NAMESPACE}.svc:7672" for name in ("shop", "east")]
    assert {"--queue=shop/orders", "--queue=east/orders-east", "--format=delta"} <= set(arguments)


@pytest.mark.slow
async def test_an_archive_that_is_not_continuous_gets_only_the_arguments_that_its_spec_sets(env):
    env.compact(**SPEC, archive={"queues": ["orders"], "fileSize": "64MiB", "allowDataLoss": True})
    await env.settle()
    assert env.kube.get(SPARK_APPLICATION, "nightly-1-202611280000")["spec"]["arguments"] == [
        *("archive", "--store", "shop-store.news.svc:7672", "--tls", "/etc/forebay/tls", "--output", "/lake/shop"),
        *("--queue=orders", "--file-size=64MiB", "--allow-data-loss", "--figures", "/dev/termination-log"),
    ]
    assert len(env.kube.get(NETWORK_POLICY, "nightly-compaction")["spec"]["ingress"]) == 1
    assert "archive" not in env.status


@pytest.mark.slow
async def test_report_of_a_driver_does_not_hide_that_it_lacks_executors(env):
    await env.archive()
    await env.start_driver()
    await env.report()
    env.delete(POD, f"{env.run}-executor-0")
    await env.wait(130)
    assert env.conditions()["Degraded"] == ("True", "ExecutorsMissing")


async def evict_without_a_kubelet(harness):
    body = harness.kube.get(POD, f"{harness.run}-driver-0")
    body["metadata"]["deletionTimestamp"] = format_time(harness.now() + timedelta(seconds=270))


async def mark_node_unreachable(harness):
    ready = {"type": "Ready", "status": "False", "lastTransitionTime": format_time(harness.now())}
    conditions = [ready, {"type": "ContainersReady", "status": "True"}]
    await harness.set_driver_status(harness.run, podIP="192.0.2.9", conditions=conditions)


@pytest.mark.slow
@pytest.mark.parametrize("lose_node", [evict_without_a_kubelet, mark_node_unreachable])
async def test_continuous_archive_moves_on_from_a_lost_node(env, lose_node):
    await env.archive()
    await env.start_driver()
    first = env.run
    await lose_node(env)
    env.kube.get(POD, f"{first}-driver-0")["spec"] = {"nodeName": "worker-7"}
    env.clock.advance(280)
    await env.verify()
    assert env.status["lastRun"]["state"] == "Running"
    env.clock.advance(20)
    await env.verify()
    assert env.status["lastRun"]["state"] == "Cancelled"
    assert env.status["lastRun"]["message"] == "its node worker-7 was lost"
    await env.wait(30)
    assert env.kube.get(POD, f"{first}-driver-0")
    assert env.runs() == [env.run]
    assert env.run != first
    assert env.conditions()["Degraded"][1] != "NodeLost"


def latest_run(env, name):
    return env.kube.get(COMPACTION, name)["status"]["lastRun"]["name"]


def images(env):
    """Return the images of the SparkApplications, sorted."""
    return sorted(env.kube.get(SPARK_APPLICATION, run)["spec"]["image"] for run in env.runs())


async def start_run(env, run):
    await env.set_driver_status(run, podIP="192.0.2.9")
    await env.set_driver_status(run, component="executor")
    await env.set_spark_state(run, "RUNNING")
    await env.report()


async def two_archives(env):
    env.apply(storequeue("bills"))
    for name in "orders", "bills":
        archive = {"queues": [name], "interval": "30s"}
        env.apply(resource("Compaction", name, **{**SPEC, "output": f"{SPEC['output']}-{name}"}, archive=archive))
        await env.settle()
        await start_run(env, latest_run(env, name))


async def upgrade(env, image="spark:2"):
    """Restart the operator with another image, and let the pods of stopped runs end."""
    env.settings = settings(namespaces=[NAMESPACE], spark={"image": {"name": image}})
    env.restart()
    await env.settle()
    await let_pods_end(env)


async def let_pods_end(env):
    await env.wait(10)
    for (kind, _, _), body in list(env.kube.objects.items()):
        if kind == POD.kind and body["metadata"]["labels"].get("forebay.dev/run", "") not in ("", *env.runs()):
            await env.kube.delete(body, "Background")
    await env.wait(60)


@pytest.mark.slow
async def test_outdated_archives_are_replaced_one_at_a_time_also_across_an_operator_restart(env):
    await two_archives(env)
    for _ in range(2):
        await upgrade(env)
        assert images(env) == ["spark:1", "spark:2"]
    waiting, replaced = sorted(
        ("orders", "bills"), key=lambda name: env.kube.get(SPARK_APPLICATION, latest_run(env, name))["spec"]["image"]
    )
    [ready] = (each for each in env.kube.get(COMPACTION, waiting)["status"]["conditions"] if each["type"] == "Ready")
    assert ready["status"] == "True"
    assert f"once Compaction {replaced} archives" in ready["message"]

    await start_run(env, latest_run(env, replaced))
    await let_pods_end(env)
    assert images(env) == ["spark:2", "spark:2"]


@pytest.mark.slow
async def test_image_that_does_not_start_stops_only_one_archive_and_can_be_corrected(env):
    await two_archives(env)
    await upgrade(env, "spark:typo")
    await env.wait(3600)
    assert images(env) == ["spark:1", "spark:typo"]
    await upgrade(env)
    assert images(env) == ["spark:1", "spark:2"]


@pytest.mark.slow
@pytest.mark.parametrize("obstacle", ["pinned", "no run could start", "rewritten by a webhook"])
async def test_archive_keeps_its_run_in_an_upgrade(env, obstacle):
    await env.archive(**({"image": "spark:1"} if obstacle == "pinned" else {}))
    await start_run(env, run := env.run)
    if obstacle == "no run could start":
        await env.kube.delete(env.kube.get(STORE_QUEUE, "orders"), "Background")
    if obstacle == "rewritten by a webhook":
        body = env.kube.get(SPARK_APPLICATION, run)
        env.kube.put({**body, "spec": {**body["spec"], "image": "mirror/spark:1"}})
    await upgrade(env, "spark:1" if obstacle == "rewritten by a webhook" else "spark:2")
    assert env.runs() == [run]


@pytest.mark.slow
@pytest.mark.parametrize("image", ["spark:1", "spark:2"])
async def test_job_of_the_last_release_is_replaced_only_if_its_image_differs(env, image):
    await env.archive(engine="Job")
    job = env.kube.get(JOB, env.run)
    del job["metadata"]["annotations"]["forebay.dev/image"]
    env.kube.put(job)
    await upgrade(env, image)
    [run] = env.runs(JOB)
    assert (run == job["metadata"]["name"]) == (image == "spark:1")
    assert env.kube.get(JOB, run)["spec"]["template"]["spec"]["containers"][0]["image"] == image
