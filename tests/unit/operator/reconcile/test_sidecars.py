"""Jobs whose pods have got a sidecar from a webhook, with a fake API server and the pod statuses of a kubelet."""

import json

import pytest

from forebay_operator.compactions.containers import own_container
from forebay_operator.compactions.report import read_report
from forebay_operator.kube.kinds import JOB, OUTFEED, POD, SPARK_APPLICATION, SPILL
from support.kube.backup_harness import BACKUP, BackupHarness
from support.kube.compaction_harness import STATS_MESSAGE, CompactionHarness
from support.kube.operator_harness import NAMESPACE, secret, store, storequeue
from support.kube.store_readers import SPEC

RUNNING = {"running": {}}
REPORT = json.dumps({"figures": {"backup": BACKUP}})


def exited(code, message=""):
    return {"terminated": {"exitCode": code, "message": message, "finishedAt": "2026-11-28T00:00:09Z"}}


async def report_pod(env, run, own, sidecar=RUNNING, phase="Running", **status):
    """Set the status of the pod of a Job or SparkApplication, whose first container is a sidecar."""
    template = run["spec"].get("driver", run["spec"])["template"]
    states = {"agent": sidecar, template["spec"]["containers"][0]["name"]: own}
    containers = [{"name": name, "state": state, "ready": state == RUNNING} for name, state in states.items()]
    labels = template["metadata"]["labels"] | {"batch.kubernetes.io/controller-uid": run["metadata"]["uid"]}
    metadata = {"name": "meshed", "namespace": NAMESPACE, "labels": labels}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}
    pod["status"] = {"phase": phase, "containerStatuses": containers, **status}
    env.apply(pod)
    await env.settle()
    return pod


def objects(env, kind):
    return [body for (found, _, _), body in env.kube.objects.items() if found == kind.kind]


def deleted(env):
    return [write.split()[1].partition("/")[0] for write in env.kube.writes if write.startswith("delete ")]


@pytest.fixture
async def backups():
    env = BackupHarness()
    env.apply(store(), secret("bucket", AWS_ACCESS_KEY_ID=1, AWS_SECRET_ACCESS_KEY=1))
    await env.schedule(retries=1)
    return env


@pytest.fixture
async def compactions():
    env = CompactionHarness()
    await env.begin()
    return env


@pytest.mark.slow
@pytest.mark.parametrize(("sidecar", "phase"), [(RUNNING, "Running"), (exited(1, "broken"), "Failed")])
async def test_backup_succeeds_with_its_own_container_and_its_job_is_stopped(backups, sidecar, phase):
    await report_pod(backups, *backups.jobs, exited(0, REPORT), sidecar, phase)
    assert (backups.status["lastBackup"]["name"], backups.state) == (BACKUP, ("Scheduled", False))
    assert (backups.status["lastRun"]["ended"], backups.jobs) == ("2026-11-28T00:00:09Z", [])


async def test_recorded_success_outlasts_the_deadline_of_a_job_that_was_not_stopped(backups):
    backups.kube.slow.add(JOB.kind)
    await report_pod(backups, *backups.jobs, exited(0, REPORT))
    backups.kube.remove(POD.kind, NAMESPACE, "meshed")
    overdue = {"type": "Failed", "status": "True", "reason": "DeadlineExceeded"}
    backups.apply(backups.jobs[0] | {"status": {"conditions": [overdue]}})
    await backups.settle()
    assert backups.status["lastRun"]["state"] == "Succeeded"


@pytest.mark.parametrize(("sidecar", "phase"), [(exited(1, "broken"), "Running"), ({"waiting": {}}, "Pending")])
async def test_backup_runs_whatever_its_sidecar_does(backups, sidecar, phase):
    await report_pod(backups, *backups.jobs, RUNNING, sidecar, phase)
    run = backups.status["lastRun"]
    assert (run["state"], run.get("message"), deleted(backups)) == ("Running", None, [])


async def test_failed_attempt_is_stopped_so_that_the_job_retries_until_its_limit(backups):
    await report_pod(backups, *backups.jobs, exited(1, "Error: no bucket"))
    assert deleted(backups) == ["Pod"]
    backups.apply(backups.jobs[0] | {"status": {"failed": 1}})
    await backups.settle()
    assert (backups.status["lastRun"]["state"], backups.state[0]) == ("Retrying", "BackupPending")
    await report_pod(backups, *backups.jobs, exited(1, "Error: no bucket"))
    assert (backups.state[0], backups.jobs) == ("RunFailed", [])
    assert "no bucket" in backups.status["lastRun"]["message"]


async def test_eviction_does_not_use_up_the_last_attempt(backups):
    backups.apply(backups.jobs[0] | {"status": {"failed": 1}})
    await report_pod(backups, *backups.jobs, exited(143), conditions=[{"type": "DisruptionTarget", "status": "True"}])
    assert (backups.status["lastRun"]["state"], len(backups.jobs)) == ("Retrying", 1)


async def test_pod_whose_containers_have_all_ended_keeps_its_log(backups):
    await report_pod(backups, *backups.jobs, exited(1), exited(0))
    assert deleted(backups) == []


async def test_crashed_archive_is_restarted(compactions):
    compactions.apply(store(), storequeue("orders"))
    compactions.compact(**SPEC, engine="Job", archive={"queues": ["orders"], "interval": "30s"})
    await compactions.settle()
    [crashed] = objects(compactions, JOB)
    await report_pod(compactions, crashed, {"terminated": {"exitCode": 137, "reason": "OOMKilled"}})
    assert compactions.status["lastRun"]["message"].startswith("out of memory")
    await compactions.wait(30)
    [restarted] = compactions.runs(JOB)
    assert restarted != crashed["metadata"]["name"]


async def test_driver_is_stopped_only_after_the_spark_operator_has_seen_its_end(compactions):
    compactions.compact()
    await compactions.settle()
    [application] = objects(compactions, SPARK_APPLICATION)
    await report_pod(compactions, application, exited(0, STATS_MESSAGE))
    assert deleted(compactions) == []
    await compactions.set_spark_state(application["metadata"]["name"], "COMPLETED")
    assert (deleted(compactions), compactions.status["lastRun"]["figures"]["entriesIn"]) == (["Pod"], 9)


async def test_purge_is_retried_and_completed_by_its_own_container(compactions):
    def recorded():
        return len(compactions.kube.get(SPILL, "main")["status"].get("services", ()))

    compactions.delete_and_purge(OUTFEED, "hub")
    await compactions.settle()
    [job] = objects(compactions, JOB)
    await report_pod(compactions, job, RUNNING, exited(0))
    assert (recorded(), deleted(compactions)) == (1, [])
    await report_pod(compactions, job, exited(1))
    assert (recorded(), deleted(compactions)) == (1, ["Pod"])
    await report_pod(compactions, job, exited(0))
    assert (recorded(), deleted(compactions)) == (0, ["Pod", "Job"])


def test_native_sidecar_that_restarts_is_not_taken_for_the_report_of_a_running_job():
    own, native = {"name": "spark", "state": RUNNING}, {"name": "agent", "state": exited(1)}
    pod = {"status": {"containerStatuses": [own], "initContainerStatuses": [native]}}
    assert (own_container(pod), read_report(pod)) == (own, None)
