"""ScheduledBackups on a fake clock, and the init container of `spec.restoreFrom`."""

import json

import pytest

from forebay.api.annotations import BACKUP_NOW
from forebay.runtime import Degradation
from forebay_operator.compactions.backups import KEPT_JOBS
from forebay_operator.compactions.report import read_report
from forebay_operator.conditions import diagnose_pod
from forebay_operator.conditions.store import store_status
from forebay_operator.conditions.workload import Workload
from forebay_operator.kube.kinds import POD, SCHEDULED_BACKUP, STATEFUL_SET, STORE
from forebay_operator.pods import PodView
from support.kube.backup_harness import BACKUP, KEY, STORAGE, BackupHarness
from support.kube.compaction_objects import pod
from support.kube.operator_harness import secret, store


@pytest.fixture
async def env():
    env = BackupHarness()
    env.apply(store(), secret("bucket", AWS_ACCESS_KEY_ID=1, AWS_SECRET_ACCESS_KEY=1), secret("partial", AWS_REGION=1))
    await env.settle()
    return env


async def test_new_resource_is_ready_only_after_its_first_backup(env):
    await env.schedule()
    assert env.condition(SCHEDULED_BACKUP, KEY.name, "Reconciling") == ("True", "BackupPending")
    await env.finish()
    assert env.state == ("Scheduled", False)
    assert (env.status["lastBackup"]["name"], env.status["nextRun"]) == (BACKUP, "2026-11-27T03:00:00Z")


async def test_last_backup_keeps_its_location_when_the_spec_names_another(env):
    await env.schedule()
    await env.finish()
    await env.schedule(location="s3://backups/other")
    assert env.status["lastBackup"]["location"] == STORAGE["location"]


@pytest.mark.slow
async def test_missed_times_start_one_run_and_restarts_start_none(env):
    await env.schedule()
    await env.wait(100)
    assert len(env.jobs) == 1
    for _ in range(2):
        await env.finish()
        env.restart()
        await env.wait(1)
        assert len(env.jobs) == 2
    assert (env.status["lastRun"]["trigger"], env.status["lastRun"]["due"]) == ("Schedule", "2026-12-01T03:00:00Z")


@pytest.mark.slow
async def test_failures_make_a_backup_overdue_until_a_requested_one_succeeds(env):
    await env.schedule()
    await env.finish()
    await env.wait(3)
    await env.finish("Error: create the bucket")
    assert env.state == ("RunFailed", False)
    assert env.condition(SCHEDULED_BACKUP, KEY.name, "Stalled") == ("True", "RunFailed")
    assert "kubectl forebay backup-now" in env.status["conditions"][0]["message"]
    assert "create the bucket" in env.status["conditions"][0]["message"]
    for _ in range(12):
        await env.wait(24)
        await env.finish("Error")
    env.restart()
    await env.wait(1)
    assert (env.state, env.status["lastBackup"]["name"], len(env.jobs)) == (("RunFailed", True), BACKUP, KEPT_JOBS)
    env.annotate(SCHEDULED_BACKUP, KEY.name, **{BACKUP_NOW: "1"})
    await env.settle()
    await env.finish()
    assert env.state == ("Scheduled", False)


async def test_backup_waits_for_a_ready_pod_and_becomes_overdue_meanwhile(env):
    ready = env.kube.get(POD, "shop-store-0")["status"]
    env.apply(env.kube.get(POD, "shop-store-0") | {"status": {"conditions": []}})
    await env.schedule()
    await env.wait(2.5)
    assert (env.state, env.jobs) == (("BackupOverdue", True), [])
    env.apply(env.kube.get(POD, "shop-store-0") | {"status": ready})
    await env.wait(0)
    assert len(env.jobs) == 1


@pytest.mark.parametrize(
    ("spec", "state"),
    [
        ({"suspend": True}, ("Suspended", False)),
        ({"timeZone": "Mars/Olympus"}, ("Invalid", True)),
        ({"targetRef": {"kind": "Outfeed", "name": "shop"}}, ("TargetMissing", True)),
        ({"objectStorage": {"secretRef": {"name": "absent"}}}, ("SecretMissing", True)),
        ({"objectStorage": {"secretRef": {"name": "partial"}}}, ("SecretMissing", True)),
        ({"location": "gs://backups/shop"}, ("SecretMissing", True)),
        ({"location": "abfss://backups@shop.dfs.core.windows.net"}, ("SecretMissing", True)),
    ],
)
async def test_resource_that_starts_no_job_says_why_and_alerts_unless_suspended(env, spec, state):
    await env.schedule(**spec)
    await env.wait(48)
    assert (env.state, env.jobs) == (state, [])


@pytest.mark.quick("storage0-s3://backups", "storage2-gs://backups")
@pytest.mark.parametrize("location", ["s3://backups", "gs://backups", "abfss://backups@shop.dfs.core.windows.net"])
@pytest.mark.parametrize(
    "storage",
    [
        {"secretRef": {"name": "keys"}},
        {"workloadIdentity": True},
        {"workloadIdentity": True, "secretRef": {"name": "partial"}},
    ],
)
async def test_backup_starts_with_the_keys_of_its_cloud_or_with_an_identity(env, location, storage):
    names = "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AZURE_STORAGE_SAS_TOKEN", "GOOGLE_SERVICE_ACCOUNT_KEY"
    env.apply(secret("keys", **dict.fromkeys(names)))
    await env.schedule(location=location, objectStorage=storage)
    assert len(env.jobs) == 1


@pytest.mark.quick("@clients-AccessDenied")
@pytest.mark.parametrize(
    ("principal", "reason"),
    [
        ("other.news.client.forebay", "AccessDenied"),
        ("nightly.scheduledbackup.news.client.forebay", "BackupPending"),
        ("@clients", "AccessDenied"),
        ("@forebay", "BackupPending"),
    ],
)
async def test_access_rules_of_the_target_apply_to_backups(env, principal, reason):
    env.apply(store(access=[{"principal": principal, "methods": ["Backup"]}]))
    await env.schedule()
    assert env.state == (reason, False)


async def test_deleted_resource_has_no_metrics(env):
    await env.schedule()
    env.delete(SCHEDULED_BACKUP, KEY.name)
    await env.settle()
    assert env.reconciler.backups.health() == {}


async def test_only_the_restore_container_gets_the_optional_credentials(env):
    env.apply(store(restoreFrom={**STORAGE, "backup": BACKUP}, image="forebay:other"))
    await env.settle()
    spec = env.kube.get(STATEFUL_SET, "shop-store")["spec"]["template"]["spec"]
    [restore], [service] = spec["initContainers"], spec["containers"]
    assert (restore["image"], f"--backup={BACKUP}" in restore["command"]) == ("forebay:other", True)
    assert restore["envFrom"] == [{"secretRef": {"name": "bucket", "optional": True}}]
    assert "bucket" not in json.dumps(service)


def test_failed_restore_is_reported_with_its_error():
    ended = {"terminated": {"exitCode": 1, "message": "Restoring\nError: create the bucket\n"}}
    issue = diagnose_pod(pod("main", initContainerStatuses=[{"name": "restore", "lastState": ended}]))
    assert (issue.reason, issue.message.rpartition(": ")[2]) == ("RestoreFailed", "create the bucket")


async def test_only_scheduled_runs_prune_and_they_keep_the_pinned_backup(env):
    env.apply(store(restoreFrom={**STORAGE, "backup": BACKUP}))
    await env.schedule(retention={"keepLast": 3, "keepFor": "30d"})
    await env.finish()
    await env.wait(3)
    commands = (job["spec"]["template"]["spec"]["containers"][0]["command"] for job in env.jobs)
    options = [[word for word in command if word.startswith("--keep")] for command in commands]
    assert options == [[], ["--keep-last=3", "--keep-for=30d", f"--keep={BACKUP}"]]


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({}, []),
        ({"exclusive": False}, ["--no-exclusive"]),
        ({"exclusive": False, "takeOverFrom": "lost"}, ["--take-over-from=lost"]),
        ({"exclusive": True}, []),
        ({"takeOverFrom": "lost"}, ["--take-over-from=lost"]),
    ],
)
async def test_job_reserves_its_location_unless_the_spec_says_otherwise(env, spec, expected):
    await env.schedule(**spec)
    [job] = env.jobs
    command = job["spec"]["template"]["spec"]["containers"][0]["command"]
    options = [word for word in command if word.startswith(("--writer", "--no-exclusive", "--take-over-from"))]
    assert options == expected


@pytest.mark.parametrize(
    ("state", "reason"), [({"running": {}}, "Restoring"), ({"terminated": {"exitCode": 1}}, "RestoreFailed")]
)
async def test_restore_of_a_mirrored_store_suggests_no_promotion(env, state, reason):
    pods = [pod("first", initContainerStatuses=[{"name": "restore", "state": state}]), pod("mirror")]
    workload = Workload(env.kube.get(STATEFUL_SET, "shop-store") | {"spec": {"replicas": 2, "template": {}}}, pods)
    mirror = PodView("mirror", reachable=True, degradations=(Degradation("NoPrimary", "promote"),))
    status = store_status(env.kube.get(STORE, "shop"), workload, [mirror], 1, env.now())
    assert status["conditions"][0]["reason"] == reason


async def test_restored_service_is_degraded_for_a_day(env):
    ended = {"terminated": {"exitCode": 0, "message": BACKUP, "finishedAt": env.now().isoformat()}}
    status = {"initContainerStatuses": [{"name": "restore", "state": ended}]}
    env.apply(env.kube.get(POD, "shop-store-0") | {"status": status})
    await env.settle()
    assert env.condition(STORE, "shop", "Degraded") == ("True", "Restored")
    assert ("shop", "Restored") in env.kube.events()
    await env.wait(25)
    await env.verify()
    assert env.condition(STORE, "shop", "Degraded") == ("False", "AsExpected")


def test_unusable_private_ca_is_reported_for_services_and_jobs():
    ended = {"terminated": {"exitCode": 1, "message": "Error: company/ca.crt does not exist\n"}}
    failed = pod("main", initContainerStatuses=[{"name": "private-ca", "state": ended}])
    assert diagnose_pod(failed).reason == "CertificateUnusable"
    assert "company/ca.crt does not exist" in read_report(failed).cause
