"""The CRDs and the operator on the oldest Kubernetes that the chart allows. No pods run."""

import pytest

from forebay_operator.resources import spark_job, spark_policy
from forebay_operator.resources.backup import backup_job
from forebay_operator.resources.spark_account import driver_rbac
from integration.crds.admission import admission
from integration.operator.conftest import running_operator
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.kube import operator_objects as make
from support.kube.access import OLDEST_PROGRAMS
from support.kube.admission_policy import check_policy
from support.kube.apiserver import ApiServer, missing_prerequisites
from support.kube.client import KubeClient
from support.kube.compaction_objects import compaction, run, spark_run, spark_settings
from support.kube.operator_namespace import resource
from support.kube.server_side_apply import RESTRICTED, apply, differences

pytestmark = pytest.mark.long("a further version of Kubernetes")


@pytest.fixture(scope="module")
def oldest(tmp_path_factory):
    if reason := missing_prerequisites():
        missing(reason)
    if not OLDEST_PROGRAMS.is_dir():
        missing(f"needs {OLDEST_PROGRAMS}: run tests/cluster/binaries.sh")
    server = ApiServer(tmp_path_factory.mktemp("oldest"), OLDEST_PROGRAMS)
    try:
        server.start()
        yield server
    finally:
        server.stop()


async def test_the_operator_creates_the_pods_of_every_service_and_of_a_job(oldest, tmp_path):
    store = {"name": "main"}
    archive = {"archive": {"queues": ["orders"]}, "output": "/lake", "volumes": [{"claim": "lake", "path": "/lake"}]}
    async with running_operator(oldest, tmp_path, None) as cluster:
        await cluster.apply(
            resource("Spill", "main", managed={}),
            resource("Outfeed", "main", spillRef={"name": "main"}),
            resource("Store", "main", mirrors=1),
            resource("StoreQueue", "orders", storeRef=store),
            *(resource(kind, "main") for kind in ("Announcer", "Router", "ConduitNode")),
            resource("Compaction", "main", job="archive", engine="Job", targetRef=store | {"kind": "Store"}, **archive),
        )

        async def created():
            pods = await cluster.client.list("Pod", cluster.namespace)
            owners = {pod["metadata"]["ownerReferences"][0]["name"] for pod in pods}
            assert len(owners) == 7, owners
            return all([(await cluster.condition(*each))["status"] for each in await cluster.resources()])

        await eventually(created, within=180, every=0.5)
        assert not cluster.operator.logged_errors()


async def test_admission_policy_gives_the_same_warnings(oldest):
    with admission(oldest.admin, oldest.namespace("admission")) as server:
        await check_policy(oldest, server)


def objects_with_every_option():
    options = make.POD_OPTIONS | {"env": [{"name": "A", "value": "b"}], "caFrom": {"configMapRef": {"name": "ca"}}}
    storage = {"objectStorage": {"secretRef": {"name": "lake"}}}
    bucket = storage | {"location": "s3://backups/shop"}
    store = make.store(mirrors=1, listeners={"amqps": {}}, externalService={}, restoreFrom=bucket, pod=options)
    target = {"kind": "Store", "name": "shop"}
    backup = make.resource("ScheduledBackup", "daily", targetRef=target, schedule="@daily", pod=options, **bucket)
    report = compaction(job="feed-report", output="s3://lake/hub", pod=options, **storage)
    objects = [
        *make.all_objects(),
        *make.objects_of_store(store),
        backup_job(backup, store, run(name="daily"), make.settings()),
        spark_job(spark_run(report), spark_settings()),
        spark_policy(report, spark_settings()),
        *driver_rbac(report, spark_settings()),
    ]
    return [body for body in objects if body["kind"] != "ServiceMonitor"]


async def test_no_field_is_unknown_or_dropped_by_a_feature_gate(oldest):
    namespace = oldest.namespace("fields", **RESTRICTED)
    async with KubeClient(oldest.admin) as client:
        for body in objects_with_every_option():
            body["metadata"]["namespace"] = namespace
            assert differences(body, await apply(client, body, dryRun="All")) == []
