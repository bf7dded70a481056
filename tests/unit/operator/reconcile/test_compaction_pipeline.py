"""Compactions that call their target and use object storage, against a fake API server and fake pods."""

import base64
from base64 import b64decode

import pytest
from cryptography import x509
from kubeflow_spark_api.models.spark_v1beta2_spark_application import SparkV1beta2SparkApplication

from forebay.pb.store.v1.store_pb2 import QueueStatus
from forebay_operator.kube.kinds import COMPACTION, NETWORK_POLICY, POD, SECRET, SPARK_APPLICATION
from forebay_operator.queue import Depth, Key
from forebay_spark.__main__ import build_parser
from forebay_spark.archive.job.arguments import body_schema
from support.kube.compaction_harness import CompactionHarness
from support.kube.operator_harness import NAMESPACE, resource, store, storequeue
from support.spark.protobuf_orders import descriptor_set, order_type

PRINCIPAL = f"nightly.compaction.{NAMESPACE}.client.forebay"
S3 = {"objectStorage": {"secretRef": {"name": "lake"}}}
ON_STORE = {"targetRef": {"kind": "Store", "name": "shop"}}
ARCHIVE = {"job": "archive", **ON_STORE, "archive": {"queues": ["orders"]}, "output": "s3a://lake/shop", **S3}
LOCAL = {**ARCHIVE, "volumes": [{"claim": "lake", "path": "/lake"}]}


def secret(name, *keys):
    metadata = {"name": name, "namespace": NAMESPACE}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": dict.fromkeys(keys, "eA==")}


@pytest.fixture
async def env():
    world = CompactionHarness()
    await world.begin()
    world.kube.put(secret("lake", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"))
    world.kube.put(secret("partial", "AWS_ACCESS_KEY_ID"))
    world.apply(store(), storequeue("orders"))
    await world.settle()
    return world


async def started(harness, **spec):
    """Apply a Compaction, and return its SparkApplication's spec and the options as the job parses them."""
    harness.compact(**spec)
    await harness.settle()
    [name] = harness.runs()
    run = harness.kube.get(SPARK_APPLICATION, name)["spec"]
    body = {"metadata": {}, "spec": run}
    assert SparkV1beta2SparkApplication.from_dict(body).to_dict() == body
    return run, build_parser([spec["job"]]).parse_args(run["arguments"])


def ready(harness):
    return next(each for each in harness.status["conditions"] if each["type"] == "Ready")


def assert_runs_on_any_node_with_credentials(run):
    for part in ("driver", "executor"):
        pod = run[part]["template"]["spec"]
        is_light = part == "driver" and run["arguments"][0] == "archive"
        assert run["sparkConf"][f"spark.{part}.minMemoryOverhead"] == ("512m" if is_light else "1024m")
        assert run["sparkConf"]["spark.driver.memoryOverhead"] == run["sparkConf"]["spark.driver.minMemoryOverhead"]
        assert "affinity" not in pod
        assert not any("persistentVolumeClaim" in volume for volume in pod["volumes"])
        assert pod["volumes"][0]["secret"]["secretName"] == "nightly-compaction-tls"
        assert pod["containers"][0]["volumeMounts"][0]["mountPath"] == "/etc/forebay/tls"
        assert pod["containers"][0]["envFrom"] == [{"secretRef": {"name": "lake", "optional": True}}]


async def test_archive_calls_the_store_with_a_certificate_of_its_own(env):
    archive = {"queues": ["orders"], "maxRowsPerBatch": 5, "fileSize": "64MiB", "allowDataLoss": True}
    run, options = await started(env, **{**ARCHIVE, "archive": archive})
    assert_runs_on_any_node_with_credentials(run)
    assert (options.store, options.tls) == ([f"shop-store.{NAMESPACE}.svc:7672"], ["/etc/forebay/tls"])
    assert (options.queue, str(options.output)) == (["orders"], "s3a://lake/shop")
    assert (options.max_rows_per_batch, options.file_size, options.allow_data_loss) == (5, 64 << 20, True)
    own, served = (env.kube.get(SECRET, name) for name in ("nightly-compaction-tls", "shop-store-tls"))
    certificate = x509.load_pem_x509_certificate(b64decode(own["data"]["tls.crt"]))
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == [PRINCIPAL]
    assert own["data"]["ca.crt"] == served["data"]["ca.crt"]
    assert own["metadata"]["ownerReferences"][0]["kind"] == "Compaction"


@pytest.mark.slow
async def test_continuous_archive_fields_are_passed_as_valid_job_arguments(env):
    archive = {
        "queues": ["orders"],
        "bodySchema": "id BIGINT,\n  at TIMESTAMP\n",
        "eventTime": "at",
        "dropBodies": True,
    }
    archive |= {"retention": "2d", "interval": "30s"}
    run, options = await started(env, **{**ARCHIVE, "archive": archive, "output": "s3://lake/shop"})
    assert_runs_on_any_node_with_credentials(run)
    assert (options.format, len(options.schema), options.event_time, options.drop_bodies) == ("delta", 2, "at", True)
    assert (options.retention.days, options.interval.seconds, options.status.port) == (2, 30, 7690)


@pytest.mark.slow
async def test_convert_archive_needs_only_the_output(env):
    run, options = await started(env, job="convert-archive", output="/lake/a", volumes=LOCAL["volumes"], **ON_STORE)
    assert str(options.output) == "/lake/a"
    assert not any("secret" in volume for volume in run["driver"]["template"]["spec"]["volumes"])


async def test_backfill_options_become_job_arguments(env):
    backfill = {"bodySchema": "watts INT,\n kw DOUBLE AS watts / 1000", "columns": ["kw"], "fromDate": "2026-03-01"}
    _, options = await started(
        env, job="backfill", backfill=backfill, output="/lake/a", volumes=LOCAL["volumes"], **ON_STORE
    )
    assert (options.schema[1].expression, options.column, str(options.since)) == ("watts / 1000", ["kw"], "2026-03-01")


@pytest.mark.quick("backfill-fields1")
@pytest.mark.parametrize(
    ("job", "fields"), [("archive", {"queues": ["orders"]}), ("backfill", {"allowNulls": True, "revert": True})]
)
async def test_protobuf_type_is_passed_to_the_job(env, job, fields):
    protobuf = {"descriptorSet": base64.encodebytes(descriptor_set()).decode(), "message": "shop.Order"}
    protobuf["messageDepth"] = 4
    spec = {"job": job, job: {**fields, "protobuf": protobuf}, "output": "/lake/a", "volumes": LOCAL["volumes"]}
    _, options = await started(env, **spec, **ON_STORE)
    assert body_schema(options).message == order_type()
    assert body_schema(options).message_depth == 4
    assert options.format == "delta" if job == "archive" else options.allow_nulls and options.revert


async def test_replay_filters_are_passed_as_escaped_job_arguments(env):
    replay = {"input": "s3a://lake/shop", "queues": ["orders"], "fromTime": "2026-11-28", "address": "again"}
    replay |= {"untilTime": "2026-11-29T01:00:00+01:00", "where": "-priority < 0 or address = '$(HOME)'"}
    _, options = await started(env, job="replay", replay={**replay, "rate": 500}, **ON_STORE, **S3)
    assert options.rate == 500
    assert options.where == "-priority < 0 or address = '$$(HOME)'"
    assert (options.queue, options.address) == (["orders"], "again")
    assert (options.since.isoformat(), options.until.isoformat()) == (
        "2026-11-28T00:00:00+00:00",
        "2026-11-29T00:00:00+00:00",
    )


@pytest.mark.slow
async def test_replay_has_a_new_run_id_only_for_another_selection_or_destination(env):
    async def run_id(**replay):
        _, options = await started(env, job="replay", replay={"input": "s3a://lake/a", **replay}, **ON_STORE, **S3)
        assert (options.to_queue, options.all_queues) == (replay.get("toQueue"), "allQueues" in replay)
        env.delete(COMPACTION, "nightly")
        await env.settle()
        return options.run_id

    first = await run_id(allQueues=True)
    assert first.startswith("once:nightly-")
    assert await run_id(allQueues=True, rate=5) == first
    assert await run_id(toQueue="mail") != first


async def test_outcomes_go_to_a_bucket_without_the_outfeeds_volume(env):
    target = {"kind": "Outfeed", "name": "hub"}
    run, options = await started(env, job="compact-outcomes", targetRef=target, output="s3a://lake/hub", **S3)
    assert_runs_on_any_node_with_credentials(run)
    assert (options.outfeed, str(options.to)) == (f"hub-outfeed.{NAMESPACE}.svc:7119", "s3a://lake/hub/outcomes")


@pytest.mark.quick("threshold0-ready-100")
@pytest.mark.parametrize(
    ("threshold", "field", "level"), [({"messages": 100}, "ready", 100), ({"size": "1MB"}, "ready_bytes", 10**6)]
)
async def test_the_depth_of_an_archived_queue_starts_a_run(env, threshold, field, level):
    async def report(orders):
        queues = (QueueStatus(name="orders", **{field: orders}), QueueStatus(name="other", **{field: level}))
        env.pods.service("shop-store-0").queues = queues
        env.queue.put(Key("Store", NAMESPACE, "shop"), Depth.OBSERVE)
        await env.wait(10)

    env.compact(**ARCHIVE, threshold=threshold)
    await report(level - 1)
    assert (ready(env)["reason"], env.runs()) == ("Watching", [])
    await report(level)
    assert env.status["lastRun"]["trigger"] == "Threshold"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("spec", "reason", "message"),
    [
        ({**ARCHIVE, "output": "/tmp/lake"}, "Invalid", "spec.output /tmp/lake is not on a volume"),
        ({**LOCAL, "output": "file:///lake/../tmp"}, "Invalid", "is not on a volume"),
        (
            {**LOCAL, "output": "/lake/a", "volumes": [{"claim": "a", "path": "/lake", "readOnly": True}]},
            "Invalid",
            "read-only",
        ),
        ({**ARCHIVE, "objectStorage": None}, "Invalid", "name a Secret in spec.objectStorage"),
        ({**ARCHIVE, "objectStorage": {"secretRef": {"name": "typo"}}}, "SecretMissing", "Secret typo"),
        ({**ARCHIVE, "objectStorage": {"secretRef": {"name": "partial"}}}, "SecretMissing", "AWS_SECRET_ACCESS_KEY"),
        ({**ARCHIVE, "archive": {"queues": ["typo"]}}, "TargetMissing", "no StoreQueue typo"),
    ],
)
async def test_no_run_starts_with_unusable_storage_or_queues(env, spec, reason, message):
    env.compact(**{name: value for name, value in spec.items() if value})
    await env.settle()
    assert (ready(env)["reason"], env.runs()) == (reason, [])
    assert message in ready(env)["message"]


@pytest.mark.slow
@pytest.mark.parametrize("output", ["/tmp/reports", "/var/data", "file:///dev/shm/reports"])
async def test_outcome_compaction_rejects_an_output_path_that_is_not_on_a_volume(env, output):
    env.compact(job="compact-outcomes", targetRef={"kind": "Outfeed", "name": "hub"}, output=output)
    await env.settle()
    assert (ready(env)["reason"], env.runs()) == ("Invalid", [])
    assert f"spec.output {output} is not on a volume" in ready(env)["message"]


@pytest.mark.slow
async def test_archive_run_waits_until_the_store_access_rules_allow_it(env):
    env.apply(store(access=[{"principal": "*", "methods": ["Publish", "ReadRange"]}]))
    env.compact(**ARCHIVE)
    await env.settle()
    assert (ready(env)["reason"], env.runs()) == ("AccessDenied", [])
    assert f"{{principal: {PRINCIPAL}, methods: [ClaimQueue, " in ready(env)["message"]
    env.apply(store(access=[{"principal": PRINCIPAL}]))
    await env.settle()
    assert len(env.runs()) == 1


@pytest.mark.slow
async def test_only_its_own_pods_can_connect_to_a_run_with_credentials(env):
    run, _ = await started(env, **ARCHIVE)
    policy = env.kube.get(NETWORK_POLICY, "nightly-compaction")["spec"]
    assert policy["ingress"] == [{"from": [{"podSelector": policy["podSelector"]}]}]
    selected = policy["podSelector"]["matchLabels"].items()
    assert all(selected <= run[part]["template"]["metadata"]["labels"].items() for part in ("driver", "executor"))
    assert not selected <= env.kube.get(POD, "shop-store-0")["metadata"]["labels"].items()


@pytest.mark.slow
@pytest.mark.parametrize(("name", "found"), [("eu::Big_Orders", True), ("celery", True), ("renamed", False)])
async def test_archive_finds_renamed_and_declared_queues_by_their_name_in_the_store(env, name, found):
    env.service("shop", "store").queues = (QueueStatus(name="celery", declaration={}),)
    env.apply(storequeue("renamed", queueName="Big_Orders", virtualHost="eu"))
    await env.settle()
    env.compact(**{**ARCHIVE, "archive": {"queues": [name]}})
    await env.settle()
    assert bool(env.runs()) == found


@pytest.mark.slow
@pytest.mark.parametrize("granted", [True, False])
async def test_owner_of_a_store_archives_the_queue_of_a_team(granted):
    env = CompactionHarness(namespaces=["news", "red"])
    await env.begin()
    env.apply(store(grants=[{"namespace": "red", "names": ["jobs"]}] if granted else []))
    env.apply(resource("StoreQueue", "jobs", "red", storeRef={"name": "shop", "namespace": "news"}))
    on_volume = {"objectStorage": None, "output": "/lake", "volumes": [{"claim": "lake", "path": "/lake"}]}
    env.compact(**{**ARCHIVE, **on_volume, "archive": {"queues": ["jobs"]}})
    await env.settle()
    assert bool(env.runs()) == granted


@pytest.mark.slow
@pytest.mark.parametrize("has_ca", [True, False])
async def test_run_loads_the_ca_of_its_storage_secret(env, has_ca):
    env.kube.put(secret("lake", "FOREBAY_S3_CREDENTIALS", *(["ca.crt"] if has_ca else [])))
    run, _ = await started(env, **ARCHIVE)
    for part in ("driver", "executor"):
        files = [each["command"][-1] for each in run[part]["template"]["spec"].get("initContainers", ())]
        assert files == (["/etc/forebay/ca-0/lake/ca.crt"] if has_ca else [])
