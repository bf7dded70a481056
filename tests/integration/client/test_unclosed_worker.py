"""When a program ends, the jobs of its unclosed worker finish before Python's cleanup, or are not acknowledged."""

import subprocess
import sys
from functools import partial
from uuid import uuid4

import pytest

from forebay.common.ending import UNFINISHED
from integration.client import unclosed_programs
from support.common.processes import Forked, Running

SCRIPT = pytest.param("script", marks=pytest.mark.slow)


@pytest.fixture(params=["fork", SCRIPT])
def run(request, broker, shared_store, tmp_path):
    """Return a function that runs a program, and returns the jobs done, the number left in the queue, and the log."""
    queue = f"exports-{uuid4()}"

    def run(program, **queue_arguments):
        broker.declare_queue(queue, arguments=queue_arguments)
        for job in "first", "second":
            broker.publish(queue, job, exchange="")
        arguments = program.__name__, shared_store.address, queue, tmp_path
        if request.param == "fork":
            process = Forked(partial(unclosed_programs.run_in_fork, *arguments), tmp_path / "log")
        else:
            process = Running([sys.executable, unclosed_programs.__file__, *arguments], tmp_path / "log")
        try:
            assert process.wait(120) == 0
        finally:
            process.kill()
        assert "Traceback" not in process.tail()
        if request.param == "script":  # A fork does not always inherit the hook that deletes temporary files.
            assert not any(each.is_dir() for each in tmp_path.iterdir())
        status = broker.queue(queue).status
        return sorted(each.stem for each in tmp_path.glob("*.done")), status.ready + status.unacked, process.tail()

    yield run
    broker.delete_queue(queue)


def test_job_on_its_last_attempt_finishes_with_its_pool_and_files_and_the_next_keeps_its_attempt(run):
    assert run(unclosed_programs.job_needs_a_pool, **{"x-delivery-limit": 0}) == (["first"], 1, "")


@pytest.mark.slow
def test_job_that_arrives_during_the_pause_does_not_start_and_keeps_its_attempt(run):
    result = run(unclosed_programs.job_arrives_during_the_pause, **{"x-delivery-limit": 0})
    assert result == (["first", "second"], 1, "")


@pytest.mark.quick("fork-handler_acknowledges_too_late")
@pytest.mark.parametrize(
    "program",
    [
        unclosed_programs.handler_returns_too_late,
        unclosed_programs.handler_acknowledges_too_late,
        unclosed_programs.exception_ends_the_program,
    ],
)
def test_job_that_runs_into_the_cleanup_stays_in_the_queue(run, program):
    done, left, log = run(program)
    assert (done, left) == ([], 2)
    assert len(log.splitlines()) == 1
    assert UNFINISHED in log
    assert "messages=1" in log


@pytest.mark.slow
@pytest.mark.parametrize(
    "program",
    [
        unclosed_programs.exit_hook_closes_the_worker,
        unclosed_programs.exit_hook_stops_and_joins_the_worker,
        unclosed_programs.exit_hook_is_older_than_the_temporary_directory,
        unclosed_programs.exit_hook_is_older_than_the_start,
    ],
)
def test_exit_hook_that_ends_the_worker_finishes_a_job_of_any_length(run, program):
    assert run(program) == (["first"], 1, "")


@pytest.mark.slow
@pytest.mark.parametrize("run", ["script"], indirect=True)
def test_worker_that_starts_after_the_main_thread_finishes_its_job_between_the_last_thread_and_the_hooks(run):
    assert run(unclosed_programs.worker_starts_after_the_main_thread) == (["first"], 1, "")


@pytest.mark.slow
def test_only_the_first_start_of_a_worker_replaces_the_shutdown_of_threads(broker, shared_store):
    program = f"""
import threading
seen = [threading._shutdown]
from forebay.client.sync import SyncStore
store = SyncStore({shared_store.address!r}, timeout=None)
for worker in [store.worker("jobs", print) for _ in range(2)]:
    seen.append(threading._shutdown)
    with worker:
        seen.append(threading._shutdown)
print(*map(seen.index, seen))
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert result.stdout == "0 0 2 2 2\n"


@pytest.mark.parametrize("run", [SCRIPT], indirect=True)
def test_ctrl_c_ends_the_wait_for_a_job(run):
    assert run(unclosed_programs.ctrl_c_interrupts_the_wait)[:2] == ([], 2)


@pytest.mark.slow
@pytest.mark.parametrize(
    "program", [unclosed_programs.free_slot_serves_a_pool_task, unclosed_programs.job_starts_during_the_wait]
)
def test_free_slot_takes_and_finishes_a_job_while_the_running_ones_finish(run, program):
    assert run(program) == (["first", "second", "third"], 0, "")


@pytest.mark.parametrize("run", [SCRIPT], indirect=True)
@pytest.mark.parametrize(
    "program", [unclosed_programs.worker_runs_in_a_child, unclosed_programs.hook_outlives_a_daemonic_helper]
)
def test_worker_stops_before_a_daemonic_helper_is_terminated(run, program):
    assert run(program) == (["first"], 1, "")


@pytest.mark.parametrize("run", [SCRIPT], indirect=True)
def test_program_without_a_worker_keeps_the_order_of_its_hooks(run):
    assert run(unclosed_programs.hook_expects_the_temporary_directory_to_be_gone) == (["cleanup"], 2, "")


@pytest.mark.slow
@pytest.mark.parametrize(
    "program",
    [
        unclosed_programs.thread_outlives_the_main_thread,
        unclosed_programs.pool_task_outlives_the_main_thread,
        unclosed_programs.exit_hook_waits_for_a_further_job,
    ],
)
def test_worker_takes_jobs_until_the_last_thread_and_hook_have_ended(run, program):
    assert run(program) == (["first", "second"], 0, "")
