from datetime import datetime, timedelta

import pytest

from forebay.api.spill_usage import SpillUsage
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay_operator.compactions import State
from forebay_operator.errors import ConflictError, InvalidError, UnavailableError
from forebay_operator.kube.kinds import COMPACTION, EVENT, JOB, NETWORK_POLICY, POD, SPARK_APPLICATION, SPILL
from forebay_operator.pods import PodView
from forebay_operator.queue import Depth, Key
from support.kube.compaction_harness import DAY, ON_SPILL, STATS_MESSAGE, CompactionHarness
from support.kube.compaction_objects import terminated_status
from support.kube.operator_harness import HUB, NAMESPACE, resource, spill

NIGHTLY = Key("Compaction", NAMESPACE, "nightly")
MISSED_MESSAGE = '{"job": "compact-spill", "figures": {"skipped": {"no-running-service": 9}}}'


@pytest.fixture
async def env():
    world = CompactionHarness()
    await world.begin()
    return world


@pytest.mark.slow
async def test_compaction_without_a_schedule_runs_once(env):
    env.compact()
    await env.settle()
    (name,) = env.runs()
    assert name == "nightly-1-202611280000"
    assert env.status["lastRun"]["state"] == "Pending"
    await env.finish()
    await env.wait(3600)
    assert env.runs() == [name]
    assert env.status["lastRun"]["state"] == "Succeeded"
    assert env.conditions() == {
        "Ready": ("True", "RunsOnce"),
        "Progressing": ("False", "Idle"),
        "Degraded": ("False", "AsExpected"),
    }


async def test_run_stats_are_retained_after_its_objects_are_deleted(env):
    env.compact()
    await env.settle()
    await env.finish()
    for kind in (SPARK_APPLICATION, POD):
        for name in env.runs(kind):
            if name.startswith("nightly"):
                env.kube.remove(kind.kind, NAMESPACE, name)
    await env.verify()
    assert env.status["lastRun"]["figures"] == {"entriesIn": 9, "dropped": {"duplicate": 3}}
    assert env.status["lastRun"]["state"] == "Succeeded"


@pytest.mark.slow
async def test_failed_run_status_lists_failures_alongside_stats(env):
    env.compact(retries=0)
    await env.settle()
    message = STATS_MESSAGE[:-1] + ', "failures": ["east: promoted"], "failuresLeft": 2}'
    await env.finish("FAILED", message, 1)
    last = env.status["lastRun"]
    assert (last["state"], last["figures"]["entriesIn"]) == ("Failed", 9)
    assert (last["failures"], last["failuresLeft"]) == (["east: promoted"], 2)
    assert last["message"] == "exit code 1: east: promoted; and 2 more"


async def test_finished_run_is_counted_once_and_counters_are_dropped_on_deletion(env):
    counts = env.reconciler.compactions.counts
    env.compact()
    await env.settle()
    name = env.status["lastRun"]["name"]
    await env.set_driver_status(name, **terminated_status(STATS_MESSAGE))
    env.kube.fail("patch", COMPACTION)
    await env.set_spark_state(name, "COMPLETED")
    await env.verify()
    await env.verify()
    assert counts[NIGHTLY].ended == {State.SUCCEEDED: 1}
    assert counts[NIGHTLY].last_success is not None
    env.delete(COMPACTION, "nightly")
    await env.settle()
    assert NIGHTLY not in counts


@pytest.mark.slow
async def test_spec_change_creates_a_new_run_instead_of_patching_the_old_one(env):
    env.compact()
    await env.settle()
    await env.finish()
    env.compact(retries=5)
    await env.settle()
    assert env.runs() == ["nightly-1-202611280000", "nightly-2-202611280000"]
    assert not [write for write in env.kube.writes if write.startswith("patch SparkApplication")]
    assert [each["generation"] for each in (env.status["lastRun"], *env.status["earlierRuns"])] == [2, 1]


@pytest.mark.slow
async def test_a_schedule_starts_runs_at_its_times(env):
    env.compact(schedule="30 3 * * *", timeZone="Europe/Berlin")
    await env.settle()
    assert (env.runs(), env.status["nextRun"]) == ([], "2026-11-28T02:30:00Z")
    await env.wait(2.5 * 3600 + 10)
    assert env.runs() == ["nightly-1-202611280230"]
    assert env.status["nextRun"] == "2026-11-29T02:30:00Z"
    await env.finish()
    await env.wait(DAY)
    assert env.runs()[1:] == ["nightly-1-202611290230"]


@pytest.mark.slow
async def test_schedule_times_missed_during_operator_downtime_start_one_run(env):
    env.compact(schedule="0 * * * *")
    await env.settle()
    env.clock.advance(5 * 3600 + 60)
    env.restart()
    await env.settle()
    assert env.runs() == ["nightly-1-202611280500"]


@pytest.mark.slow
async def test_schedule_time_missed_before_the_first_reconcile_starts_a_run(env):
    env.compact(schedule="0 * * * *")
    env.clock.advance(2 * 3600)
    await env.settle()
    assert len(env.runs()) == 1


@pytest.mark.slow
async def test_schedule_times_that_pass_while_suspended_are_skipped(env):
    env.compact(schedule="0 * * * *", suspend=True)
    await env.settle()
    assert env.conditions()["Ready"] == ("True", "Suspended")
    assert "nextRun" not in env.status
    await env.wait(3 * 3600)
    env.compact(schedule="0 * * * *", suspend=False)
    await env.settle()
    assert env.runs() == []
    await env.wait(3600)
    assert len(env.runs()) == 1


@pytest.mark.slow
async def test_changed_schedule_does_not_apply_retroactively(env):
    env.compact(schedule="0 1 1 1 *")
    await env.settle()
    await env.wait(5 * 3600)
    env.compact(schedule="0 * * * *")
    await env.settle()
    assert env.runs() == []
    assert env.status["nextRun"] == "2026-11-28T06:00:00Z"


@pytest.mark.slow
async def test_scheduled_time_is_skipped_while_a_run_is_active(env):
    env.compact(schedule="0 * * * *", deadline="2d")
    await env.settle()
    await env.wait(3600)
    await env.set_spark_state(env.runs()[0], "RUNNING")
    await env.wait(2 * 3600)
    await env.finish()
    await env.wait(60)
    assert len(env.runs()) == 1
    await env.wait(3600)
    assert len(env.runs()) == 2


@pytest.mark.slow
async def test_replacement_run_starts_after_the_canceled_runs_pods_are_deleted(env):
    env.compact(schedule="0 * * * *", concurrency="Replace", deadline="2d")
    await env.settle()
    await env.wait(3600)
    (first,) = env.runs()
    await env.set_driver_status(first, phase="Running")
    await env.set_spark_state(first, "RUNNING")
    await env.wait(3600)
    assert env.runs() == []
    assert env.status["lastRun"]["state"] == "Cancelled"
    await env.wait(60)
    assert env.runs() == []
    env.kube.remove(POD.kind, NAMESPACE, f"{first}-driver-0")
    await env.settle()
    assert env.runs() == ["nightly-1-202611280200"]
    assert env.status["earlierRuns"][0]["message"] == "replaced by the next run"


@pytest.mark.slow
async def test_size_threshold_starts_a_run_at_most_once_per_gap(env):
    env.compact(threshold={"size": "100MB", "gap": "1h"})
    await env.settle()
    env.backlog_bytes = 99_999_999
    await env.wait(60)
    assert env.runs() == []
    env.backlog_bytes = 10**9
    await env.wait(10)
    assert len(env.runs()) == 1
    assert env.status["lastRun"]["trigger"] == "Threshold"
    await env.finish()
    env.backlog_bytes *= 2
    await env.wait(3500)
    assert len(env.runs()) == 1
    await env.wait(3600)
    assert len(env.runs()) == 2


@pytest.mark.slow
async def test_threshold_starts_no_run_for_a_packed_backlog_until_it_exceeds_a_limit(env):
    env.reconciler.compactions._views = env.reconciler._views
    peer = pb.PeerStatus(backlog=pb.Backlog(bytes=10**9))
    env.reconciler.outfeeds.states[HUB].views = (PodView("hub-outfeed-0", peers=(peer,), packable_bytes=70),)
    assert not env.reconciler._views(NAMESPACE, "other")
    assert not env.reconciler._views("elsewhere", "main")
    env.compact(threshold={"size": "100MB"})
    await env.wait(60)
    assert env.runs() == []
    env.compact(threshold={"size": "100MB"}, limits={"maxSize": "900MB"})
    await env.wait(10)
    assert len(env.runs()) == 1


@pytest.mark.slow
async def test_failed_run_is_reported_with_its_cause_until_a_run_succeeds(env):
    env.compact(schedule="0 * * * *")
    await env.settle()
    await env.wait(3600)
    await env.set_driver_status(env.runs()[0], **terminated_status("Error: Redis is away", 1))
    await env.set_spark_state(env.runs()[0], "FAILING")
    assert env.conditions()["Progressing"] == ("True", "Retrying")
    assert env.conditions()["Degraded"][0] == "False"
    await env.set_spark_state(env.runs()[0], "FAILED", executionAttempts=3)
    assert env.conditions()["Degraded"] == ("True", "RunFailed")
    assert "Error: Redis is away" in str(env.status["conditions"])
    assert env.conditions()["Ready"] == ("False", "RunFailed")
    assert env.status["lastRun"]["attempts"] == 3
    await env.wait(3600)
    await env.finish()
    assert env.conditions()["Degraded"] == ("False", "AsExpected")
    assert env.conditions()["Ready"] == ("True", "Scheduled")
    assert env.events()[:4] == ["Scheduled", "RunStarted", "RunFailed", "RunStarted"]
    assert env.events()[4:] == ["Scheduled", "AsExpected", "RunSucceeded"]


@pytest.mark.slow
async def test_idle_compaction_causes_no_writes(env):
    env.compact(schedule="0 3 * * *")
    await env.settle()
    env.kube.writes.clear()
    await env.wait(3600)
    await env.verify()
    assert env.kube.writes == []


@pytest.mark.slow
async def test_missing_spark_operator_is_reported_and_the_run_starts_once_installed(env):
    env.kube.served.clear()
    env.compact()
    await env.settle()
    assert env.ready(COMPACTION, "nightly") == ("False", "SparkOperatorMissing")
    assert "spec.engine to Job" in str(env.status)
    env.kube.served.add("SparkApplication")
    await env.verify()
    assert len(env.runs()) == 1
    assert env.ready(COMPACTION, "nightly") == ("True", "RunsOnce")


@pytest.mark.slow
async def test_job_engine_runs_without_a_spark_operator(env):
    env.kube.served.clear()
    env.compact(engine="Job")
    await env.settle()
    assert env.runs(JOB) == ["nightly-1-202611280000"]
    body = env.kube.get(JOB, "nightly-1-202611280000")
    env.kube.put({**body, "status": {"conditions": [{"type": "Complete", "status": "True"}]}})
    await env.settle()
    assert env.status["lastRun"]["state"] == "Succeeded"


@pytest.mark.slow
async def test_run_not_picked_up_for_two_minutes_degrades_the_compaction(env):
    env.compact()
    await env.settle()
    await env.wait(90)
    assert env.conditions()["Degraded"][0] == "False"
    await env.wait(60)
    assert env.conditions()["Degraded"] == ("True", "NotPickedUp")
    await env.set_spark_state(env.runs()[0], "SUBMITTED")
    assert env.conditions()["Degraded"] == ("False", "AsExpected")


TRIGGERS = {"Change": {}, "Schedule": {"schedule": "0 * * * *"}, "Threshold": {"threshold": {"size": "1MB"}}}


@pytest.mark.slow
@pytest.mark.parametrize("trigger", TRIGGERS)
async def test_run_that_is_not_picked_up_is_replaced_once_when_the_engine_is_corrected(env, trigger):
    env.clock.advance(3595)
    env.backlog_bytes = 10**9
    env.compact(**TRIGGERS[trigger])
    await env.wait(130)
    assert env.conditions()["Degraded"] == ("True", "NotPickedUp")
    env.compact(engine="Job", **TRIGGERS[trigger])
    await env.wait(5)
    (name,) = env.runs(JOB)
    assert (env.runs(), env.status["lastRun"]["trigger"], env.conditions()["Degraded"][0]) == ([], trigger, "False")
    env.kube.put({**env.kube.get(JOB, name), "status": {"conditions": [{"type": "Complete", "status": "True"}]}})
    await env.wait(120)
    assert [run["state"] for run in (env.status["lastRun"], *env.status["earlierRuns"])] == ["Succeeded", "Cancelled"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("state", "attempts", "driver", "executors", "is_replaced"),
    [
        ("SUBMISSION_FAILED", 0, None, [], True),
        ("SUBMITTED", 1, "Pending", [], True),
        ("RUNNING", 1, "Running", ["Pending"], True),
        ("SUBMITTED", 1, "Running", [], False),
        ("SUBMITTED", 2, "Pending", [], False),
        ("RUNNING", 1, "Running", ["Pending", "Running"], False),
    ],
)
async def test_spec_change_replaces_only_a_run_that_has_not_started(
    env, state, attempts, driver, executors, is_replaced
):
    env.compact()
    await env.settle()
    (name,) = env.runs()
    await env.set_spark_state(name, state, executionAttempts=attempts)
    if driver:
        await env.set_driver_status(name, phase=driver)
    for number, phase in enumerate(executors):
        await env.set_driver_status(name, component="executor", number=number, phase=phase)
    env.compact(executor={"memory": "2GiB"})
    await env.settle()
    assert (name not in env.runs()) is is_replaced


@pytest.mark.slow
async def test_failed_submission_degrades_the_compaction(env):
    env.compact()
    await env.settle()
    await env.set_spark_state(env.runs()[0], "SUBMISSION_FAILED")
    assert env.conditions()["Degraded"] == ("True", "SubmissionFailed")


@pytest.mark.slow
async def test_driver_image_pull_failure_degrades_the_compaction(env):
    env.compact()
    await env.settle()
    (name,) = env.runs()
    waiting = {"waiting": {"reason": "ErrImagePull", "message": "no such image"}}
    await env.set_driver_status(
        name, phase="Pending", containerStatuses=[{"name": "spark", "image": "spark:1", "state": waiting}]
    )
    await env.set_spark_state(name, "SUBMITTED")
    assert env.conditions()["Degraded"] == ("True", "ImagePullFailed")


@pytest.mark.slow
async def test_run_exceeding_its_deadline_is_deleted_and_reported(env):
    env.compact(deadline="1h")
    await env.settle()
    (name,) = env.runs()
    await env.set_spark_state(name, "RUNNING")
    await env.wait(3590)
    assert env.runs() == [name]
    await env.wait(80)
    assert env.runs() == []
    assert env.status["lastRun"]["state"] == "DeadlineExceeded"
    assert env.conditions()["Degraded"] == ("True", "DeadlineExceeded")


@pytest.mark.slow
async def test_failed_deletion_of_an_overdue_run_is_retried(env):
    env.compact(deadline="1h")
    await env.settle()
    await env.set_spark_state(env.runs()[0], "RUNNING")
    await env.wait(3590)
    env.kube.fail("delete", SPARK_APPLICATION, UnavailableError, 0)
    env.clock.advance(120)
    env.queue.put(NIGHTLY, Depth.OBSERVE)
    with pytest.raises(UnavailableError):
        await env.settle()
    await env.settle()
    assert env.runs() == []
    assert env.status["lastRun"]["state"] == "DeadlineExceeded"


@pytest.mark.slow
async def test_runs_beyond_the_history_limits_are_deleted(env):
    env.compact(schedule="0 * * * *", history={"succeeded": 2, "failed": 1})
    await env.settle()
    for number in range(5):
        await env.wait(3600)
        await env.finish(*(("COMPLETED",) if number % 2 else ("FAILED", "no", 1)))
    assert env.runs() == [f"nightly-1-20261128{hour:02}00" for hour in (2, 4, 5)]
    states = [each["state"] for each in (env.status["lastRun"], *env.status["earlierRuns"])]
    assert states == ["Failed", "Succeeded", "Failed", "Succeeded", "Failed"]


async def test_manually_deleted_run_is_marked_canceled_and_not_recreated(env):
    env.compact()
    await env.settle()
    (name,) = env.runs()
    await env.set_spark_state(name, "RUNNING")
    env.kube.remove(SPARK_APPLICATION.kind, NAMESPACE, name)
    await env.settle()
    await env.wait(60)
    assert env.runs() == []
    assert env.status["lastRun"]["state"] == "Cancelled"


async def test_a_stuck_run_that_is_deleted_does_not_inherit_the_result_of_the_run_before(env):
    env.compact()
    await env.settle()
    await env.finish()
    env.compact(retries=1)
    await env.wait(120)
    stuck = env.status["lastRun"]["name"]
    waiting = {"name": "spark", "state": {"waiting": {"reason": "ImagePullBackOff"}}}
    await env.set_driver_status(stuck, phase="Pending", containerStatuses=[waiting])
    env.delete(SPARK_APPLICATION, stuck)
    await env.settle()
    assert (env.status["lastRun"]["name"], env.status["lastRun"]["state"]) == (stuck, "Cancelled")
    assert "figures" not in env.status["lastRun"]
    assert [run["state"] for run in env.status["earlierRuns"]] == ["Succeeded"]


@pytest.mark.slow
async def test_run_is_not_duplicated_if_the_operator_restarts_before_recording_it(env):
    env.compact(schedule="0 * * * *")
    await env.settle()
    env.clock.advance(3600)
    env.queue.put(NIGHTLY, Depth.OBSERVE)
    env.kube.fail("patch", COMPACTION, UnavailableError, 0)
    with pytest.raises(UnavailableError):
        await env.settle()
    env.restart()
    await env.settle()
    await env.wait(60)
    assert env.runs() == ["nightly-1-202611280100"]
    assert env.status["lastRun"]["state"] == "Pending"


async def test_foreign_object_with_the_runs_name_is_reported_and_not_modified(env):
    foreign = {"apiVersion": SPARK_APPLICATION.api_version, "kind": "SparkApplication", "spec": {}}
    env.kube.put({**foreign, "metadata": {"name": "nightly-1-202611280000", "namespace": NAMESPACE}})
    env.compact()
    await env.settle()
    assert env.ready(COMPACTION, "nightly") == ("False", "NameTaken")
    assert env.kube.get(SPARK_APPLICATION, "nightly-1-202611280000")["spec"] == {}


@pytest.mark.slow
async def test_users_own_policy_for_compact_spill_stays_and_blocks_no_run(env):
    own = {"apiVersion": NETWORK_POLICY.api_version, "kind": NETWORK_POLICY.kind, "spec": {"podSelector": {}}}
    env.kube.put({**own, "metadata": {"name": "nightly-compaction", "namespace": NAMESPACE}})
    env.compact()
    await env.settle()
    assert len(env.runs()) == 1
    assert env.kube.get(NETWORK_POLICY, "nightly-compaction")["spec"] == own["spec"]


@pytest.mark.slow
async def test_rejected_run_creation_is_reported_and_retried(env):
    env.compact(schedule="0 * * * *")
    await env.settle()
    env.clock.advance(3600)
    env.queue.put(NIGHTLY, Depth.OBSERVE)
    env.kube.fail("create", SPARK_APPLICATION, InvalidError, 422)
    with pytest.raises(InvalidError):
        await env.settle()
    assert env.ready(COMPACTION, "nightly") == ("False", "ClusterRefused")
    await env.settle()
    assert len(env.runs()) == 1
    assert env.ready(COMPACTION, "nightly") == ("True", "Scheduled")


@pytest.mark.parametrize(
    ("spec", "reason"),
    [
        ({"targetRef": {"kind": "Spill", "name": "other"}}, "TargetMissing"),
        ({"job": "verify-messages", "targetRef": {"kind": "Outfeed", "name": "other"}}, "TargetMissing"),
        ({"timeZone": "Europe/Atlantis", "schedule": "0 * * * *"}, "Invalid"),
        ({"schedule": "0 0 30 2 *"}, "Invalid"),
        ({"job": "verify-messages"}, "Invalid"),
    ],
)
@pytest.mark.slow
async def test_invalid_spec_or_missing_target_is_reported_and_starts_no_run(env, spec, reason):
    env.compact(**spec)
    await env.settle()
    await env.wait(3700)
    assert env.ready(COMPACTION, "nightly") == ("False", reason)
    assert env.runs() == []


@pytest.mark.slow
async def test_compaction_runs_once_its_target_exists_and_is_used(env):
    env.compact(targetRef={"kind": "Spill", "name": "other"})
    await env.settle()
    env.apply(spill("other", url="redis://redis.example"))
    await env.settle()
    assert env.ready(COMPACTION, "nightly") == ("False", "TargetUnused")
    env.apply(resource("Outfeed", "east", spillRef={"name": "other"}))
    await env.settle()
    await env.verify()
    (name,) = env.runs()
    arguments = env.kube.get(SPARK_APPLICATION, name)["spec"]["arguments"]
    assert env.kube.get(SPILL, "other")["status"]["services"][0]["uid"] in arguments


@pytest.mark.slow
async def test_compaction_reports_a_missing_spark_image_until_one_is_set():
    harness = CompactionHarness(spark={})
    await harness.begin()
    harness.compact()
    await harness.settle()
    assert harness.ready(COMPACTION, "nightly") == ("False", "SparkImageMissing")
    harness.compact(image="mine:1")
    await harness.settle()
    assert len(harness.runs()) == 1


async def test_compaction_in_an_unlisted_namespace_reports_namespace_not_allowed(env):
    env.apply(resource("Compaction", "nightly", "elsewhere", **ON_SPILL))
    await env.settle()
    body = env.kube.get(COMPACTION, "nightly", "elsewhere")
    assert body["status"]["conditions"][0]["reason"] == "NamespaceNotAllowed"


@pytest.mark.slow
async def test_paused_compaction_starts_no_run_until_resumed(env):
    env.compact(schedule="0 * * * *")
    await env.settle()
    env.annotate(COMPACTION, "nightly", **{"forebay.dev/paused": "true"})
    await env.settle()
    await env.wait(7200)
    assert env.runs() == []
    assert env.condition(COMPACTION, "nightly", "Paused")[0] == "True"
    env.annotate(COMPACTION, "nightly", **{"forebay.dev/paused": "false"})
    await env.settle()
    assert len(env.runs()) == 1


async def test_deleting_a_compaction_removes_its_runs_and_reconciler_state(env):
    env.compact()
    await env.settle()
    env.delete(COMPACTION, "nightly")
    await env.settle()
    await env.wait(60)
    assert env.runs() == []
    assert NIGHTLY not in env.known
    assert not env.reconciler.compactions.states


@pytest.mark.slow
async def test_compaction_status_write_is_retried_after_a_conflict(env):
    env.kube.fail("patch", COMPACTION, ConflictError)
    env.compact()
    await env.settle()
    await env.verify()
    assert env.status["lastRun"]["state"] == "Pending"
    assert len(env.runs()) == 1
    assert timedelta(0) <= env.now() - datetime.fromisoformat(env.status["lastRun"]["created"])
    assert EVENT.kind in {kind for kind, _, _ in env.kube.objects}


async def test_filling_spill_is_packed_without_limits_and_the_scheduled_run_follows(env):
    def arguments():
        return env.kube.get(SPARK_APPLICATION, env.status["lastRun"]["name"])["spec"]["arguments"]

    env.usage = SpillUsage(100, 80, 70)
    env.compact(schedule="1 * * * *", threshold={"size": "100MB"}, limits={"maxAge": "1d"})
    await env.wait(70)
    assert (env.status["lastRun"]["trigger"], env.status["lastRun"]["packOnly"]) == ("Threshold", True)
    assert "--max-age" not in arguments()
    await env.finish()
    assert env.status["lastRun"]["trigger"] == "Schedule"
    assert "--max-age" in arguments()


@pytest.mark.parametrize(("size", "runs"), [(999_999, 0), (1_000_000, 1)])
async def test_subscription_at_the_threshold_starts_a_run_without_limits(env, size, runs):
    env.usage = SpillUsage(100_000_000, size, size, subscription_bytes=size)
    env.compact(threshold={"size": 1_000_000}, limits={"maxAge": "1d"})
    await env.settle()
    assert len(env.runs()) == runs
    if runs:
        assert "--max-age" not in env.kube.get(SPARK_APPLICATION, env.status["lastRun"]["name"])["spec"]["arguments"]


@pytest.mark.slow
@pytest.mark.parametrize("size", ["1MB", "1GB"])
@pytest.mark.parametrize(
    ("result", "runs"), [((), 1), (("FAILED", "no route", 1), 2), (("COMPLETED", MISSED_MESSAGE), 2)]
)
async def test_entries_that_a_run_leaves_start_another_only_if_it_failed_or_missed_them(env, size, result, runs):
    env.backlog_bytes = 70_000_000
    env.usage = SpillUsage(100_000_000, 80_000_000, env.backlog_bytes)
    env.compact(threshold={"size": size, "gap": "1m"})
    await env.settle()
    await env.finish(*result)
    await env.wait(130)
    assert len(env.runs()) == runs
