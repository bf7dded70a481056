from dataclasses import replace
from datetime import timedelta

import pytest

from forebay_operator.compactions import Decision, PlanInput, State, Trigger, decide, parse_schedule, prunable_runs
from forebay_operator.compactions.backups import KEPT_JOBS, old_runs
from forebay_operator.compactions.planning import SUPERSEDED, is_not_picked_up
from support.kube.compaction_objects import NOW, compaction, run

SECOND, MINUTE, HOUR = timedelta(seconds=1), timedelta(minutes=1), timedelta(hours=1)
NIGHTLY = {"schedule": "0 3 * * *"}
BY_SIZE = {"threshold": {"size": "100MB", "gap": "15m"}}


def plan_input(*runs, until=NOW - HOUR, size=0, lingering=False, **spec):
    parsed = compaction(**spec).spec
    schedule = parse_schedule(parsed.schedule, parsed.time_zone) if parsed.schedule and not parsed.suspend else None
    return PlanInput(parsed, 1, runs, lingering, schedule, until, size)


def started(found, now=NOW):
    return decide(found, now).start


def test_run_starts_at_its_scheduled_time():
    found = plan_input(**NIGHTLY)
    assert started(found, NOW - SECOND) is None
    assert decide(found, NOW) == Decision(until=NOW, start=(Trigger.SCHEDULE, NOW))


def test_scheduled_time_starts_only_one_run():
    assert started(plan_input(until=NOW, **NIGHTLY), NOW + MINUTE) is None


def test_only_the_latest_missed_schedule_time_starts_a_run():
    decision = decide(plan_input(until=NOW - 5 * 24 * HOUR, **NIGHTLY), NOW + HOUR)
    assert decision == Decision(until=NOW, start=(Trigger.SCHEDULE, NOW))


def test_suspended_compaction_starts_no_run():
    for spec in (NIGHTLY, BY_SIZE, {}):
        assert started(plan_input(size=10**9, suspend=True, **spec)) is None


def test_scheduled_time_is_skipped_while_a_run_is_active():
    decision = decide(plan_input(run(ago=600), **NIGHTLY), NOW)
    assert decision == Decision(until=NOW)
    assert decision.acts(plan_input(run(ago=600), **NIGHTLY))


def test_replace_policy_cancels_the_active_run_and_keeps_the_new_run_due():
    active = run(ago=600)
    found = plan_input(active, concurrency="Replace", **NIGHTLY)
    decision = decide(found, NOW)
    assert [(each, state) for each, state, _ in decision.ends] == [(active, State.CANCELLED)]
    assert (decision.start, decision.until) == (None, found.until)


def test_next_run_waits_for_the_previous_runs_pods_to_terminate():
    before = run(State.CANCELLED, ago=600)
    assert not decide(plan_input(before, lingering=True, **NIGHTLY), NOW).acts(plan_input(**NIGHTLY))
    assert started(plan_input(before, **NIGHTLY)) == (Trigger.SCHEDULE, NOW)


@pytest.mark.parametrize("state", [state for state in State if not state.is_final])
def test_run_in_any_non_final_state_blocks_a_new_run(state):
    assert started(plan_input(run(state, ago=600), **NIGHTLY)) is None


def test_compaction_without_schedule_or_threshold_runs_once_per_generation():
    assert started(plan_input()) == (Trigger.CHANGE, NOW)
    for state in State:
        assert started(plan_input(run(state))) is None
    assert started(plan_input(run(State.FAILED, generation=0))) == (Trigger.CHANGE, NOW)


def test_run_for_a_spec_change_waits_for_the_active_run():
    decision = decide(plan_input(run(generation=0)), NOW)
    assert not decision.acts(plan_input())


def test_spec_change_cancels_the_active_run_under_the_replace_policy():
    assert decide(plan_input(run(generation=0), concurrency="Replace"), NOW).ends


def test_suspending_does_not_cancel_a_run_that_has_not_started():
    waiting = run(State.PENDING, generation=0)
    assert decide(replace(plan_input(waiting), waiting={waiting.name}), NOW).ends
    assert not decide(replace(plan_input(waiting, suspend=True), waiting={waiting.name}), NOW).ends


def test_superseded_scheduled_run_starts_again_without_rewinding_the_schedule():
    superseded = run(State.CANCELLED, ago=600, generation=0, message=SUPERSEDED)
    decision = decide(plan_input(superseded, until=NOW, **NIGHTLY), NOW)
    assert decision == Decision(until=NOW, start=(Trigger.SCHEDULE, superseded.due))


def test_superseded_threshold_run_starts_again_only_if_the_new_threshold_is_reached():
    superseded = run(State.CANCELLED, generation=0, trigger=Trigger.THRESHOLD, message=SUPERSEDED)
    assert started(plan_input(superseded, size=10**6, **BY_SIZE)) is None
    assert started(plan_input(superseded, size=10**9, **BY_SIZE)) == (Trigger.THRESHOLD, NOW)


def test_reaching_the_size_threshold_starts_a_run():
    assert started(plan_input(size=99_999_999, **BY_SIZE)) is None
    assert started(plan_input(size=100_000_000, **BY_SIZE)) == (Trigger.THRESHOLD, NOW)


def test_threshold_run_waits_for_the_minimum_gap_after_the_previous_run():
    found = plan_input(run(State.SUCCEEDED, ago=899), size=10**9, **BY_SIZE)
    assert started(found) is None
    assert started(found, NOW + SECOND) == (Trigger.THRESHOLD, NOW + SECOND)


def test_size_threshold_never_replaces_an_active_run():
    decision = decide(plan_input(run(ago=3600), size=10**9, concurrency="Replace", **BY_SIZE), NOW)
    assert not decision.ends
    assert not decision.start


def test_schedule_and_size_threshold_can_each_start_a_run():
    assert started(plan_input(size=10**9, **NIGHTLY, **BY_SIZE)) == (Trigger.SCHEDULE, NOW)
    assert started(plan_input(until=NOW, size=10**9, **NIGHTLY, **BY_SIZE)) == (Trigger.THRESHOLD, NOW)


def test_run_is_aborted_after_its_deadline():
    active = run(ago=3600)
    found = plan_input(active, deadline="1h")
    assert not decide(found, NOW + 59 * SECOND).ends
    ((ended, state, message),) = decide(found, NOW + MINUTE).ends
    assert (ended, state) == (active, State.OVERDUE)
    assert "spec.deadline" in message


def test_run_pending_for_two_minutes_counts_as_not_picked_up():
    assert not is_not_picked_up(run(State.PENDING, ago=119), NOW)
    assert is_not_picked_up(run(State.PENDING, ago=120), NOW)
    assert not is_not_picked_up(run(State.STARTING, ago=120), NOW)


def test_pruning_keeps_the_newest_runs_up_to_the_history_limits():
    spec = compaction(history={"succeeded": 2, "failed": 1}).spec
    succeeded = [run(State.SUCCEEDED, ago=60 * number) for number in range(4)]
    failed = [run(state, ago=6000 + 60 * number) for number, state in enumerate((State.OVERDUE, State.FAILED))]
    assert prunable_runs(spec, [*reversed(succeeded), *failed]) == [*succeeded[2:], failed[1]]


def test_pruning_removes_canceled_runs_but_not_active_runs():
    spec = compaction(history={"succeeded": 0, "failed": 0}).spec
    cancelled = run(State.CANCELLED)
    assert prunable_runs(spec, [cancelled, replace(run(), name="other")]) == [cancelled]


def test_pruning_of_backups_spares_the_newest_runs_and_an_active_one():
    finished = [run(State.SUCCEEDED, ago=60 * number) for number in range(KEPT_JOBS + 1)]
    assert old_runs([run(ago=86400), *reversed(finished)]) == finished[-1:]


def test_spill_that_needs_room_starts_a_run_that_only_packs():
    def decision(*runs, **spec):
        return decide(replace(plan_input(*runs, until=NOW, **spec), needs_packing=True), NOW)

    assert decision(**BY_SIZE) == Decision(NOW, (Trigger.THRESHOLD, NOW), pack_only=True)
    assert decision(size=10**9, **BY_SIZE) == Decision(NOW, (Trigger.THRESHOLD, NOW))
    assert decision(**NIGHTLY).start is None
    assert decision(suspend=True, **BY_SIZE).start is None
    assert decision(run(ago=3000), **BY_SIZE).start is None
    assert decision(run(State.SUCCEEDED, ago=600), **BY_SIZE).start is None


def test_run_that_only_packs_delays_a_threshold_only_without_limits():
    packed = replace(run(State.SUCCEEDED, ago=60), pack_only=True)
    assert started(plan_input(packed, size=10**9, limits={"maxAge": "1d"}, **BY_SIZE))
    assert not started(plan_input(packed, size=10**9, **BY_SIZE))
