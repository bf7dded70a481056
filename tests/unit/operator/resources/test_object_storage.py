"""The workload identity of the pods that use object storage."""

import pytest

from forebay_operator.resources import spark_application, spark_job
from forebay_operator.resources.backup import backup_job
from support.kube import operator_objects as make
from support.kube.compaction_objects import compaction, run, spark_run, spark_settings

SHOP = {"kind": "Store", "name": "shop"}
POD = {"serviceAccountName": "lake"}
IDENTITY = {"workloadIdentity": True}
AZURE = "abfss://lake@shop.dfs.core.windows.net/shop"
LABEL = "azure.workload.identity/use"


def template_of(kind, location, storage=IDENTITY, pod=POD):
    stored = {"location": location, "objectStorage": storage}
    if kind == "backup":
        backup = make.resource("ScheduledBackup", "daily", targetRef=SHOP, schedule="@daily", pod=pod, **stored)
        return backup_job(backup, make.store(), run(), make.settings())["spec"]["template"]
    if kind == "restore":
        objects = make.objects_of_store(make.store(pod=pod, restoreFrom=stored), None)
        return make.find_one(objects, "StatefulSet")["spec"]["template"]
    job = spark_run(
        compaction(job="backfill", targetRef=SHOP, output=location, objectStorage=storage, pod=pod), make.store()
    )
    if kind == "job":
        return spark_job(job, spark_settings())["spec"]["template"]
    return spark_application(job, spark_settings())["spec"][kind]["template"]


@pytest.mark.parametrize("kind", ["backup", "restore", "job", "driver", "executor"])
@pytest.mark.parametrize(
    ("location", "variable"),
    [
        (AZURE, {"name": "FOREBAY_AZURE_CREDENTIALS", "value": "workload-identity"}),
        ("gs://lake/shop", {"name": "FOREBAY_GCS_CREDENTIALS", "value": "workload-identity"}),
        ("s3://lake/shop", {"name": "FOREBAY_S3_CREDENTIALS", "value": "web-identity"}),
    ],
)
def test_every_pod_gets_the_identity_without_a_secret(kind, location, variable):
    template = template_of(kind, location)
    [container] = template["spec"]["initContainers" if kind == "restore" else "containers"]
    assert template["spec"]["serviceAccountName"] == "lake"
    assert template["metadata"]["labels"].get(LABEL) == ("true" if location == AZURE else None)
    assert container["env"] == [variable]
    assert "envFrom" not in container
    assert "object-storage" not in str(template)


def test_restored_service_gets_no_token():
    template = template_of("restore", AZURE)
    [service] = template["spec"]["containers"]
    assert template["metadata"]["annotations"]["azure.workload.identity/skip-containers"] == service["name"]


@pytest.mark.parametrize("location", [AZURE, "gs://lake/shop"])
def test_secret_selects_no_identity(location):
    template = template_of("backup", location, {"secretRef": {"name": "lake"}})
    assert LABEL not in template["metadata"]["labels"]
    assert "FOREBAY_" not in str(template)


def test_user_can_choose_another_source_of_a_role():
    chosen = [{"name": "FOREBAY_S3_CREDENTIALS", "value": "container"}]
    assert template_of("backup", "s3://lake", pod={"env": chosen})["spec"]["containers"][0]["env"] == chosen
