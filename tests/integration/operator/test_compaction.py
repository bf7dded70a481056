"""Compactions on a real API server, with a SparkApplication CRD derived from kubeflow-spark-api.

No Spark operator runs, so the tests write the statuses. Job pods run on the fake node, which has no Spark, so they
fail.
"""

import json
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from forebay.pb.store.v1.store_pb2 import OUTCOME_CONFIRMED
from forebay_operator.resources import spark_application
from forebay_spark.__main__ import build_parser
from integration.operator.conftest import MakeCluster, running_operator
from support.common.eventually import eventually
from support.kube.access import KubectlError
from support.kube.apiserver import ApiServer
from support.kube.client import Body, KubeError
from support.kube.compaction_objects import spark_run, spark_settings
from support.kube.operator_namespace import OperatorNamespace, resource, store_manifest, storequeue
from support.spark import spark_crd
from support.store.calls import numbered, publish

pytestmark = pytest.mark.slow

STATS = {"entriesIn": 9, "bytesIn": 612, "dropped": {"duplicate": 3}, "seconds": 1.5}
ONCE = {"job": "compact-spill", "targetRef": {"kind": "Spill", "name": "main"}}
DELETE_TIMEOUT_SECONDS = 60


@pytest.fixture
async def deployed(apiserver: ApiServer, tmp_path: Path) -> AsyncIterator[OperatorNamespace]:
    """Provide a namespace and an operator without a node, so that no pods run."""
    async with running_operator(apiserver, tmp_path, None) as cluster:
        await apply_target(cluster)
        yield cluster


@pytest.fixture
async def spark(apiserver: ApiServer) -> None:
    """Install the SparkApplication CRD if it is missing. The API server needs seconds to apply it, even unchanged."""
    if "sparkoperator.k8s.io" not in apiserver.admin.kubectl("api-versions"):
        await install_spark_crd(apiserver)


@pytest.fixture
def no_spark(apiserver: ApiServer) -> None:
    """Remove the SparkApplication CRD before the operator starts."""
    apiserver.admin.kubectl("delete", "crd", spark_crd.NAME, "--ignore-not-found", "--timeout=60s", within=90)


async def apply_target(cluster: OperatorNamespace) -> None:
    """Apply a Spill, and wait until it lists its user: an earlier Compaction would wait 30 s for the next resync."""
    await cluster.apply(resource("Spill", "main", url="redis://redis.example"))
    await cluster.apply(resource("Outfeed", "hub", spillRef={"name": "main"}))

    async def users() -> list[Body] | None:
        return (await cluster.client.get("Spill", cluster.namespace, "main")).get("status", {}).get("services")

    await eventually(users, every=0.2)


async def install_spark_crd(apiserver: ApiServer) -> None:
    definition = json.dumps(spark_crd.definition())
    apiserver.admin.kubectl("create", "-f", "-", stdin=definition)
    await eventually(lambda: apiserver.admin.kubectl("get", spark_crd.NAME, "-A", "-o", "json"), within=60, every=0.5)


async def run_of(
    cluster: OperatorNamespace, kind: str = "SparkApplication", number: int = 0, within: float = 90
) -> Body:
    """Wait for a run and return it. Runs are numbered from the oldest."""

    async def found() -> Body:
        bodies = await cluster.client.list(kind, cluster.namespace, "app.kubernetes.io/name=compaction")
        assert len(bodies) > number, await status_of(cluster)
        return sorted(bodies, key=lambda body: body["metadata"]["name"])[number]

    return await eventually(found, within=within, every=0.1)


async def status_of(cluster: OperatorNamespace) -> Body:
    return dict((await cluster.client.get("Compaction", cluster.namespace, "nightly")).get("status", {}))


async def last_run(cluster: OperatorNamespace) -> Body:
    """The newest run, once the status has one. The operator creates the run's object first."""

    async def found() -> Body:
        return dict((await status_of(cluster)).get("lastRun", {}))

    return await eventually(found, every=0.1)


async def earlier_run(cluster: OperatorNamespace) -> Body:
    """Wait until the status lists the previous run, and return it."""

    async def found() -> list[Body]:
        return list((await status_of(cluster)).get("earlierRuns", []))

    return (await eventually(found))[0]


async def set_spark_state(cluster: OperatorNamespace, run: Body, state: str, **status) -> None:
    """Write the status as a Spark operator would."""
    patch = {"status": {"applicationState": {"state": state}, "driverInfo": {}, **status}}
    await cluster.client.patch("SparkApplication", cluster.namespace, run["metadata"]["name"], patch, "status")


async def until(cluster: OperatorNamespace, kind: str, status: str, reason: str, within: float = 60) -> None:
    """Wait for a condition."""

    async def check() -> bool:
        found = await cluster.condition("Compaction", "nightly", kind)
        assert (found["status"], found["reason"]) == (status, reason), found
        return True

    await eventually(check, within=within, every=0.1)


async def end_driver(cluster: OperatorNamespace, run: Body, message: str, code: int = 0) -> None:
    """Create a terminated driver pod and wait until its statistics are recorded."""
    template = run["spec"]["driver"]["template"]
    name = f"{run['metadata']['name']}-driver"
    container = {**template["spec"]["containers"][0], "image": "spark:1", "command": ["true"]}
    # A node would run the pod, and overwrite its status.
    spec = {**template["spec"], "containers": [container], "restartPolicy": "Never", "schedulerName": "none"}
    metadata = {"name": name, "labels": template["metadata"]["labels"]}
    await cluster.client.create("Pod", cluster.namespace, {"metadata": metadata, "spec": spec})
    ended = {"terminated": {"exitCode": code, "message": message, "reason": "Error" if code else "Completed"}}
    container_status = {"name": container["name"], "image": "spark:1", "imageID": "", "ready": False}
    container_status |= {"restartCount": 0, "state": ended}
    phase = "Failed" if code else "Succeeded"
    status = {"status": {"phase": phase, "containerStatuses": [container_status]}}
    await cluster.client.patch("Pod", cluster.namespace, name, status, "status")

    async def has_stats() -> bool:
        return bool((await last_run(cluster)).get("figures"))

    await eventually(has_stats, every=0.1)


@pytest.mark.usefixtures("spark")
@pytest.mark.parametrize("job", ["compact-spill", "verify-messages"])
async def test_spark_application_passes_strict_server_side_validation(deployed: OperatorNamespace, job: str):
    kind = "Spill" if job == "compact-spill" else "Outfeed"
    name = {"Spill": "main", "Outfeed": "hub"}[kind]
    spec = {"job": job, "targetRef": {"kind": kind, "name": name}}
    await deployed.apply(resource("Compaction", "nightly", **spec))
    run = await run_of(deployed)
    api_path = f"apis/sparkoperator.k8s.io/v1beta2/namespaces/{deployed.namespace}/sparkapplications"
    again = {**run, "metadata": {"name": "again"}}
    await deployed.client.call("POST", api_path, again, dryRun="All", fieldValidation="Strict")
    wrong = {**again, "spec": {**again["spec"], "drivers": {}}}
    with pytest.raises(KubeError, match="drivers"):
        await deployed.client.call("POST", api_path, wrong, dryRun="All", fieldValidation="Strict")


@pytest.mark.usefixtures("spark")
async def test_a_deep_queue_starts_an_archive_run_whose_certificate_the_store_accepts(
    make_cluster: MakeCluster, tmp_path
):
    cluster = await make_cluster()
    await cluster.apply(resource("Store", "main"), storequeue("events", "main", bindings=["events"]))
    await cluster.until_ready(("StoreQueue", "events"))
    spec = {"job": "archive", "targetRef": {"kind": "Store", "name": "main"}, "archive": {"queues": ["events"]}}
    spec |= {"threshold": {"messages": 3}, "volumes": [{"claim": "lake", "path": "/lake"}], "output": "/lake/events"}
    await cluster.apply(resource("Compaction", "nightly", **spec))
    await until(cluster, "Ready", "True", "Watching")
    (tls := tmp_path / "run-tls").mkdir()
    for name, value in (await cluster.secret("nightly-compaction-tls")).items():
        (tls / name).write_bytes(value)
    async with cluster.channel("main", tls, "Store") as channel:
        assert set(await publish(channel.get(), "events", numbered(3))) == {OUTCOME_CONFIRMED}
    run = await run_of(cluster)
    options = build_parser(["archive"]).parse_args(run["spec"]["arguments"])
    assert options.store == [f"main-store.{cluster.namespace}.svc:7672"]
    assert (options.queue, str(options.output)) == (["events"], "/lake/events")
    assert (await last_run(cluster))["trigger"] == "Threshold"
    assert cluster.operator.logged_errors() == []


async def test_unlisted_namespace_runs_a_store_and_gets_an_account_for_spark_drivers(apiserver, spark, make_cluster):
    cluster = await make_cluster({"allNamespaces": True, "namespaces": []})
    await cluster.apply(store_manifest())
    await apply_target(cluster)
    await cluster.apply(resource("Compaction", "nightly", **ONCE))

    driver = apiserver.account(cluster.namespace, (await run_of(cluster))["spec"]["driver"]["serviceAccount"])
    await eventually(lambda: driver.can("create", "pods", cluster.namespace), every=0.5)
    assert not driver.can("create", "pods", cluster.system)
    assert not driver.can("get", "secrets", cluster.namespace)

    async def is_reported_ready():
        series = f'forebay_operator_resource_ready{{kind="Store",resource="{cluster.namespace}/shop"}} 1.0'
        return series in await cluster.operator.page("/metrics")

    await eventually(is_reported_ready, every=0.5)


@pytest.mark.usefixtures("spark")
async def test_compaction_status_tracks_a_run_and_retains_its_stats(deployed: OperatorNamespace):
    await deployed.apply(resource("Compaction", "nightly", **ONCE))
    run = await run_of(deployed)
    await set_spark_state(deployed, run, "RUNNING", executionAttempts=1)
    # The watch must deliver this well before the periodic resync.
    await until(deployed, "Progressing", "True", "Running", within=20)
    await end_driver(deployed, run, json.dumps({"job": "compact-spill", "figures": STATS}))
    await set_spark_state(deployed, run, "COMPLETED", terminationTime="2026-11-28T03:01:00Z")
    await until(deployed, "Progressing", "False", "Idle")
    last = (await status_of(deployed))["lastRun"]
    assert (last["state"], last["figures"], last["ended"]) == ("Succeeded", STATS, "2026-11-28T03:01:00Z")
    await deployed.client.delete("SparkApplication", deployed.namespace, run["metadata"]["name"])
    await deployed.client.delete("Pod", deployed.namespace, f"{run['metadata']['name']}-driver", gracePeriodSeconds=0)
    await deployed.edit("Compaction", "nightly", retries=7)
    await run_of(deployed)
    assert (await earlier_run(deployed))["figures"] == STATS
    assert deployed.operator.logged_errors() == []


@pytest.mark.usefixtures("spark")
async def test_failed_run_status_lists_failures_alongside_stats(deployed: OperatorNamespace):
    await deployed.apply(resource("Compaction", "nightly", retries=0, **ONCE))
    run = await run_of(deployed)
    failures = ["east: segments of B were promoted or dropped meanwhile", 'west: "away"']
    result = {"job": "compact-spill", "figures": STATS, "failures": failures, "failuresLeft": 3}
    await end_driver(deployed, run, json.dumps(result), 1)
    await set_spark_state(deployed, run, "FAILED")
    await until(deployed, "Degraded", "True", "RunFailed")
    last = (await status_of(deployed))["lastRun"]
    assert (last["figures"], last["failures"], last["failuresLeft"]) == (STATS, failures, 3)
    ended = 'forebay_operator_compaction_runs_total{compaction="%s/nightly",state="Failed"} 1.0'

    async def counted():  # the status is written first
        return ended % deployed.namespace in await deployed.operator.page("/metrics")

    await eventually(counted, every=0.2)
    assert deployed.operator.logged_errors() == []


@pytest.mark.usefixtures("spark")
async def test_deleting_a_compaction_deletes_its_runs(deployed: OperatorNamespace):
    await deployed.apply(resource("Compaction", "nightly", **ONCE))
    await run_of(deployed)
    await deployed.client.delete("Compaction", deployed.namespace, "nightly")

    async def gone() -> bool:
        return not await deployed.client.list("SparkApplication", deployed.namespace)

    await eventually(gone, within=DELETE_TIMEOUT_SECONDS, every=0.2)


@pytest.mark.long("a further deletion that waits for the garbage collector")
@pytest.mark.usefixtures("spark")
async def test_runs_of_a_deleted_compaction_are_removed_without_the_operator(deployed: OperatorNamespace):
    await deployed.apply(resource("Compaction", "nightly", **ONCE))
    body = await run_of(deployed)
    assert "finalizers" not in body["metadata"]
    compaction = await deployed.client.get("Compaction", deployed.namespace, "nightly")
    assert "finalizers" not in compaction["metadata"]
    deployed.operator.kill()
    await deployed.client.delete("Compaction", deployed.namespace, "nightly")

    async def gone() -> bool:
        return not await deployed.client.list("SparkApplication", deployed.namespace)

    await eventually(gone, within=DELETE_TIMEOUT_SECONDS, every=0.2)


@pytest.mark.long("waits for the periodic resync")
@pytest.mark.usefixtures("no_spark")
async def test_spark_crd_installed_later_is_detected_and_watched(apiserver: ApiServer, deployed: OperatorNamespace):
    await deployed.apply(resource("Compaction", "nightly", **ONCE))
    await until(deployed, "Ready", "False", "SparkOperatorMissing")
    await install_spark_crd(apiserver)
    run = await run_of(deployed, within=120)
    # Update twice: the periodic resync may find the first update before the watch starts.
    await set_spark_state(deployed, run, "SUBMITTED")
    await until(deployed, "Progressing", "True", "RunStarting", within=120)
    await set_spark_state(deployed, run, "RUNNING")
    await until(deployed, "Progressing", "True", "Running", within=20)
    await until(deployed, "Ready", "True", "RunsOnce")


@pytest.mark.long("waits for the back-off of a Job")
async def test_failing_job_is_retried_and_then_reported_as_degraded(make_cluster: MakeCluster):
    cluster = await make_cluster()
    await apply_target(cluster)
    await cluster.apply(resource("Compaction", "nightly", engine="Job", retries=1, **ONCE))
    await until(cluster, "Degraded", "True", "RunFailed", within=120)
    last = (await status_of(cluster))["lastRun"]
    assert (last["state"], last["attempts"]) == ("Failed", 2)
    job = await run_of(cluster, "Job")
    assert job["status"]["failed"] == 2
    await cluster.edit("Compaction", "nightly", suspend=True)
    await until(cluster, "Ready", "True", "Suspended")
    await cluster.client.delete("Compaction", cluster.namespace, "nightly")

    async def gone() -> bool:
        found = await cluster.client.list("Pod", cluster.namespace, "app.kubernetes.io/name=compaction")
        return not found and not await cluster.client.list(
            "Job", cluster.namespace, "app.kubernetes.io/name=compaction"
        )

    await eventually(gone, within=DELETE_TIMEOUT_SECONDS, every=0.2)


@pytest.mark.usefixtures("spark")
def test_compaction_name_that_is_not_an_rfc_1035_label_is_rejected(apiserver: ApiServer):
    namespace = apiserver.namespace("compaction")
    wrong = resource("Compaction", "2nd", **ONCE)
    with pytest.raises(KubectlError, match="starting with a letter"):
        apiserver.admin.apply(wrong, namespace=namespace)
    assert spark_application(spark_run(), spark_settings())["metadata"]["name"][0].isalpha()


@pytest.mark.usefixtures("spark")
async def test_job_engine_still_works_after_the_spark_crd_is_removed(apiserver: ApiServer, deployed: OperatorNamespace):
    await deployed.apply(resource("Compaction", "nightly", **ONCE))
    await run_of(deployed)
    apiserver.admin.kubectl("delete", "crd", spark_crd.NAME, "--timeout=60s", within=90)
    await deployed.edit("Compaction", "nightly", retries=7)
    await until(deployed, "Ready", "False", "SparkOperatorMissing")
    await deployed.edit("Compaction", "nightly", engine="Job")
    await run_of(deployed, "Job", within=25)
    assert (await earlier_run(deployed))["state"] == "Cancelled"
