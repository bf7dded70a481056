"""Defaults and validation of Compaction."""

import json

import pytest

from forebay.api.manifests import read_object, read_objects
from forebay.api.v1alpha1 import Concurrency, Engine
from unit.api.samples import COMPACTION, OUTFEED, SPILL, changed


def problems(path, value):
    return [str(violation) for violation in read_object(changed(COMPACTION, path, value)).violations]


def test_compaction_with_every_field_round_trips_through_json():
    spec = {
        "job": "compact-spill", "targetRef": {"kind": "Spill", "name": "main"}, "schedule": "30 2 * * sun",
        "timeZone": "Europe/Berlin", "suspend": True, "concurrency": "Replace",
        "threshold": {"size": "100MB", "gap": "1h"}, "limits": {"maxAge": "10d", "maxSize": "1GB"},
        "keepMessageIds": True, "output": "/mnt/out",
        "volumes": [{"claim": "out", "path": "/mnt", "readOnly": False}], "engine": "Job", "image": "a/b:c",
        "sparkVersion": "4.3.1", "driver": {"cores": 2, "coreRequest": "1.5", "memory": "2GiB"},
        "executor": {"instances": 3, "cores": 2, "coreRequest": "500m", "memory": "2GiB"},
        "sparkConf": {"spark.executor.memoryOverhead": "1g"}, "retries": 5, "deadline": "1h",
        "history": {"succeeded": 1, "failed": 0, "keep": "1d"},
    }  # fmt: skip
    resource = read_object({**COMPACTION, "spec": spec}).resource
    assert resource.manifest()["spec"] == spec
    assert read_object(json.loads(json.dumps(resource.manifest()))).resource == resource


def test_compaction_defaults_to_the_spark_operator_and_no_concurrent_runs():
    spec = read_object(COMPACTION).resource.spec
    assert (spec.engine, spec.concurrency, spec.schedule) == (Engine.SPARK_APPLICATION, Concurrency.FORBID, None)


@pytest.mark.parametrize("job", ["compact-outcomes", "feed-report", "verify-messages"])
def test_outcome_report_and_verify_jobs_require_an_outfeed_target(job):
    assert problems("spec.job", job) == [f"spec.targetRef.kind: must be Outfeed when job is {job}; change one of them"]


@pytest.mark.parametrize(
    "schedule", ["0 24 * * *", "* * * *", "*/0 * * * *", "0 0 0 1 *", "@reboot", "0 0 * * 1#2", "0 0 L * *"]
)
def test_invalid_cron_schedule_error_describes_the_expected_format(schedule):
    [problem] = problems("spec.schedule", schedule)
    assert problem.startswith(
        f"spec.schedule: {schedule!r} is invalid; expected a cron schedule (minute, hour, day of month"
    )


@pytest.mark.parametrize("key", ["spark.master", "spark.kubernetes.authenticate.driver.oauthToken", "hadoop.a"])
def test_reserved_or_non_spark_keys_in_spark_conf_are_rejected(key):
    [problem] = problems("spec.sparkConf", {key: "a"})
    assert problem.startswith(f"spec.sparkConf: {key!r} is invalid")


def test_compaction_target_must_exist_in_the_manifests():
    readings = read_objects([SPILL, OUTFEED, changed(COMPACTION, "spec.targetRef.name", "spil")])
    assert [str(each) for each in readings[2].violations] == [
        "spec.targetRef.name: Spill spil not found in namespace default; did you mean spill?"
    ]
    assert not read_objects([SPILL, COMPACTION])[1].violations


def archive_problems(archive, **spec):
    target = {"job": "archive", "targetRef": {"kind": "Store", "name": "shop"}}
    return problems("spec", {**target, "archive": {"queues": ["orders"], **archive}, **spec})


@pytest.mark.parametrize(
    ("archive", "spec", "expected"),
    [
        ({"bodySchema": "id BIGNIT"}, {}, "spec.archive.bodySchema: found 'BIGNIT' after 'id'"),
        ({"bodySchema": ""}, {}, "spec.archive.bodySchema: found nothing"),
        ({"bodySchema": "id INT", "eventTime": "id"}, {}, "spec.archive.eventTime: 'id' is not a TIMESTAMP"),
        ({"protobuf": {"descriptorSet": "a", "message": "A"}}, {}, "spec.archive.protobuf: this is not a descriptor"),
        ({"eventTime": "at"}, {}, "spec.archive.eventTime: needs bodySchema"),
        ({"dropBodies": True}, {}, "spec.archive.dropBodies: needs bodySchema"),
        ({"format": "parquet", "retention": "1d"}, {}, "spec.archive.format: cannot be parquet while retention"),
        ({"interval": "1h"}, {}, "spec.archive.interval: 1h is too large"),
        ({"interval": "5s"}, {"schedule": "@daily"}, "spec.schedule: cannot be set together with archive.interval"),
        ({"interval": "5s"}, {"threshold": {"messages": 1}}, "spec.threshold: cannot be set together"),
        ({"additionalStores": [{"name": "shop", "queues": ["a"]}]}, {}, "spec.archive.additionalStores: contains the"),
    ],
)
def test_invalid_archive_spec_error_names_the_field(archive, spec, expected):
    [problem] = archive_problems(archive, **spec)
    assert problem.startswith(expected)


ON_A_STORE = {"targetRef": {"kind": "Store", "name": "shop"}}
ON_AN_OUTFEED = {"targetRef": {"kind": "Outfeed", "name": "hub"}}
FILTERED = {"job": "replay", "replay": {"input": "gs://lake/shop", "where": "priority > 1", "toQueue": "mail"}}


def test_replay_with_a_condition_needs_no_connector():
    assert not read_object({**COMPACTION, "spec": ON_A_STORE | FILTERED}).violations


@pytest.mark.parametrize(
    ("destination", "problem"),
    [
        ({}, "spec.replay.toQueue: is missing"),
        ({"allQueues": False}, "spec.replay.toQueue: is missing"),
        ({"allQueues": True, "address": "again"}, "spec.replay.allQueues: cannot be set together"),
        ({"toQueue": "mail", "toExchange": "events"}, "spec.replay.toQueue: cannot be set together"),
    ],
)
def test_replay_needs_exactly_one_destination(destination, problem):
    spec = ON_A_STORE | {"job": "replay", "replay": {"input": "gs://lake/shop", **destination}}
    [violation] = read_object({**COMPACTION, "spec": spec}).violations
    assert problem in str(violation)


@pytest.mark.parametrize("output", ["gs://lake/shop", "abfss://lake@shop.dfs.core.windows.net/shop"])
@pytest.mark.parametrize(
    ("spec", "problem", "correction"),
    [
        ({"job": "compact-outcomes", **ON_AN_OUTFEED}, "only Delta tables", {"output": "s3://lake"}),
        ({"job": "feed-report", **ON_AN_OUTFEED}, "only Delta tables", {"output": "/mnt/lake"}),
        ({"job": "convert-archive"}, "only Delta tables", {"output": "s3://lake"}),
        (
            {"job": "archive", "archive": {"queues": ["a"], "format": "parquet"}},
            "set it to delta",
            {"archive": {"queues": ["a"], "format": "delta"}},
        ),
        ({"job": "backfill", "objectStorage": {}}, "is required", {"objectStorage": {"workloadIdentity": True}}),
    ],
)
def test_job_that_azure_and_google_cannot_serve_is_refused(output, spec, problem, correction):
    spec = {**ON_A_STORE, "output": output, **spec}
    [violation] = read_object({**COMPACTION, "spec": spec}).violations
    assert problem in str(violation)
    assert not read_object({**COMPACTION, "spec": spec | correction}).violations
