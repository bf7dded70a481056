"""Programs that end without closing their blocking worker. Arguments: PROGRAM ADDRESS QUEUE DIRECTORY.

Each finds the jobs `first` and `second` in its queue, and creates a file in the directory for each job that it does.
"""

import atexit
import multiprocessing
import signal
import sys
import tempfile
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from forebay.client.sync import SyncStore
from forebay.client.sync import worker as worker_module

CLEANUP_SECONDS = 0.1
"""Longer than Python's cleanup, or an acknowledgement, usually takes. If it is not, a test only misses a fault."""
EARLY_HOOKS = []
"""Run by a hook that was registered before any temporary directory was created."""


class Exporter:
    """A handler that needs a temporary directory, and ignores its loss."""

    def __init__(self, address, queue, directory):
        self.store = SyncStore(address, timeout=None)
        self.address = address
        self.queue = queue
        self.directory = directory
        self._scratch = tempfile.TemporaryDirectory(dir=directory)
        self.scratch = Path(self._scratch.name)
        self.started = threading.Semaphore(0)

    def start(self, handler, **options):
        """Start a worker, and return it once its first job is running."""

        def handle(job):
            self.started.release()
            handler(job)

        worker = self.store.worker(self.queue, handle, prefetch=2, **options)
        worker.start()
        self.started.acquire()
        return worker

    def export(self, job):
        if self.scratch.exists():
            Path(self.directory, f"{job.body.decode()}.done").touch()


def _export_after(exporter, event):
    def handle(job):
        event.wait()
        time.sleep(CLEANUP_SECONDS)
        exporter.export(job)

    return handle


def _wait_until_suspended(worker):
    while not (worker._worker._is_suspended or worker._worker._outlasted):
        time.sleep(0.01)


def job_needs_a_pool(exporter):
    def handle(job):
        has_started.wait()
        _wait_until_suspended(worker)
        time.sleep(CLEANUP_SECONDS)
        pool.submit(exporter.export, job).result()

    worker_module.PAUSE_SECONDS = 60
    pool, has_started = ThreadPoolExecutor(), threading.Event()
    pool.submit(int).result()
    worker = exporter.start(handle)
    has_started.set()


def _outlast_the_wait(exporter, settle):
    def handle(job):
        is_cleaning_up.wait()
        settle(job)

    def clean_up():
        is_cleaning_up.set()
        time.sleep(CLEANUP_SECONDS)

    worker_module.PAUSE_SECONDS = CLEANUP_SECONDS / 2
    is_cleaning_up = threading.Event()
    exporter.start(handle)
    weakref.finalize(sys, clean_up)  # as for a temporary directory


def handler_returns_too_late(exporter):
    worker_module.HANDOVER_SECONDS = 0
    _outlast_the_wait(exporter, lambda _: None)


def handler_acknowledges_too_late(exporter):
    worker_module.HANDOVER_SECONDS = 0
    _outlast_the_wait(exporter, lambda job: job.ack())


def exception_ends_the_program(exporter):
    _outlast_the_wait(exporter, lambda _: None)
    sys.last_value = RuntimeError("as Python records an uncaught exception")


def ctrl_c_interrupts_the_wait(exporter):
    def handle(_):
        has_started.wait()
        _wait_until_suspended(worker)
        # A signal that arrives just before the main thread blocks does not wake it.
        while not has_interrupted.wait(CLEANUP_SECONDS):
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        threading.Event().wait()

    def interrupt(*_):
        if not has_interrupted.is_set():
            has_interrupted.set()
            raise KeyboardInterrupt

    sys.unraisablehook = id
    signal.signal(signal.SIGINT, interrupt)
    has_started, has_interrupted = threading.Event(), threading.Event()
    worker = exporter.start(handle)
    has_started.set()


def exit_hook_closes_the_worker(exporter):
    worker_module.HANDOVER_SECONDS = 0
    is_cleaning_up = threading.Event()
    atexit.register(exporter.start(_export_after(exporter, is_cleaning_up)).close)
    atexit.register(is_cleaning_up.set)


def exit_hook_stops_and_joins_the_worker(exporter):
    def stop_and_join():
        is_cleaning_up.set()
        worker.stop()
        runner.join()

    def handle(job):
        exporter.started.release()
        _export_after(exporter, is_cleaning_up)(job)

    worker_module.HANDOVER_SECONDS = worker_module.PAUSE_SECONDS = 0
    is_cleaning_up = threading.Event()
    worker = exporter.store.worker(exporter.queue, handle)
    runner = threading.Thread(target=worker.run, daemon=True)
    runner.start()
    exporter.started.acquire()
    atexit.register(stop_and_join)


def exit_hook_is_older_than_the_temporary_directory(exporter):
    worker_module.HANDOVER_SECONDS = 0
    is_cleaning_up = threading.Event()
    EARLY_HOOKS.extend([is_cleaning_up.set, exporter.start(_export_after(exporter, is_cleaning_up)).close])


def exit_hook_waits_for_a_further_job(exporter):
    def handle(job):
        has_started.wait()
        if job.body == b"first":
            _wait_until_suspended(worker)
        exporter.export(job)

    worker_module.PAUSE_SECONDS = 0
    has_started = threading.Event()
    worker = exporter.start(handle)
    has_started.set()
    atexit.register(exporter.started.acquire)


def _wait_for_second_job(exporter, worker):
    while not Path(exporter.directory, "second.done").exists() or worker._worker.running_jobs > 1:
        time.sleep(0.01)


def free_slot_serves_a_pool_task(exporter):
    def handle(job):
        if job.body == b"first":
            has_answered.wait()
        exporter.export(job)
        if job.body == b"third":
            has_answered.set()

    def ask():
        _wait_until_suspended(worker)
        exporter.store.publish(exporter.queue, "third", exchange="")

    has_answered = threading.Event()
    worker = exporter.start(handle, concurrency=2)
    _wait_for_second_job(exporter, worker)
    ThreadPoolExecutor().submit(ask)


def job_starts_during_the_wait(exporter):
    def handle(job):
        if job.body == b"first":
            has_started.wait()
            _wait_until_suspended(worker)
            exporter.store.publish(exporter.queue, "third", exchange="")
            is_late.wait()
            worker._deadline = 0  # as if this job had used all of its time
        elif job.body == b"third":
            is_late.set()
            while not worker._worker._is_suspended:
                time.sleep(0.01)
            time.sleep(CLEANUP_SECONDS)
        exporter.export(job)

    worker_module.PAUSE_SECONDS = 600
    has_started, is_late = threading.Event(), threading.Event()
    worker = exporter.start(handle, concurrency=2)
    _wait_for_second_job(exporter, worker)
    has_started.set()


def job_arrives_during_the_pause(exporter):
    def publish():
        exporter.store.publish(exporter.queue, "third", exchange="")
        while not exporter.store.queue(exporter.queue).status.unacked:
            time.sleep(0.01)
        time.sleep(CLEANUP_SECONDS)

    worker_module.PAUSE_SECONDS = 600
    exporter.start(exporter.export)
    while (status := exporter.store.queue(exporter.queue).status).ready or status.unacked:
        time.sleep(0.01)
    atexit.register(publish)
    weakref.finalize(sys, lambda: worker_module._RUNNING and sys.stderr.write("the worker has not returned the job"))


def hook_outlives_a_daemonic_helper(exporter):
    def handle(job):
        has_started.wait()
        _wait_until_suspended(worker)
        if job.body == b"first":
            exporter.export(job)

    worker_module.PAUSE_SECONDS = 600
    has_started, context = threading.Event(), multiprocessing.get_context("spawn")
    context.Process(target=time.sleep, args=(600,), daemon=True).start()
    worker = exporter.start(handle)
    has_started.set()
    # This hook runs after that of `multiprocessing`, while a worker that had only paused would continue.
    EARLY_HOOKS.append(lambda: worker._worker._stopped or sys.stderr.write("the worker is still running"))


def hook_expects_the_temporary_directory_to_be_gone(exporter):
    EARLY_HOOKS.append(lambda: exporter.scratch.exists() or Path(exporter.directory, "cleanup.done").touch())


def _work_with_a_daemonic_helper(*arguments):
    def handle(job):
        has_started.wait()
        _wait_until_suspended(worker)
        if helper.is_alive():
            exporter.export(job)

    worker_module.HANDOVER_SECONDS = worker_module.PAUSE_SECONDS = worker_module.REPORT_SECONDS = 600
    exporter, has_started = Exporter(*arguments), threading.Event()
    helper = multiprocessing.get_context("spawn").Process(target=time.sleep, args=(600,), daemon=True)
    helper.start()
    worker = exporter.start(handle)
    has_started.set()


def worker_runs_in_a_child(exporter):
    arguments = exporter.address, exporter.queue, exporter.directory
    child = multiprocessing.get_context("spawn").Process(target=_work_with_a_daemonic_helper, args=arguments)
    child.start()
    child.join()


def thread_outlives_the_main_thread(exporter):
    def go_on():
        threading.main_thread().join()
        has_main_thread_ended.set()
        exporter.started.acquire()

    has_main_thread_ended = threading.Event()
    exporter.start(_export_after(exporter, has_main_thread_ended))
    threading.Thread(target=go_on).start()


def pool_task_outlives_the_main_thread(exporter):
    def go_on():
        _wait_until_suspended(worker)
        has_main_thread_ended.set()
        exporter.started.acquire()

    worker_module.PAUSE_SECONDS = 0
    has_main_thread_ended = threading.Event()
    worker = exporter.start(_export_after(exporter, has_main_thread_ended))
    ThreadPoolExecutor().submit(go_on)


def exit_hook_is_older_than_the_start(exporter):
    def close():
        is_cleaning_up.set()
        worker.close()

    worker_module.HANDOVER_SECONDS = 0
    is_cleaning_up = threading.Event()
    atexit.register(close)
    worker = exporter.start(_export_after(exporter, is_cleaning_up))


def worker_starts_after_the_main_thread(exporter):
    def handle(job):
        has_started.wait()
        while not (workers[0]._worker._outlasted or is_cleaning_up.is_set()):
            time.sleep(0.01)
        if has_last_thread_ended.is_set() and not is_cleaning_up.is_set():
            exporter.export(job)

    def start():
        threading.main_thread().join()
        workers.append(exporter.start(handle))
        has_started.set()
        others = set(threading.enumerate()) - {threading.current_thread(), threading.main_thread()}
        assert all(thread.daemon for thread in others), "a program that joins its other threads would never end"
        atexit.register(is_cleaning_up.set)
        threading.Timer(CLEANUP_SECONDS, has_last_thread_ended.set).start()

    worker_module.PAUSE_SECONDS = 600
    workers, has_started = [], threading.Event()
    has_last_thread_ended, is_cleaning_up = threading.Event(), threading.Event()
    threading.Thread(target=start).start()


def run(program, *arguments):
    worker_module.HANDOVER_SECONDS = worker_module.STEP_SECONDS = 600  # longer than any test may wait
    atexit.register(lambda: [hook() for hook in EARLY_HOOKS])
    globals()[program](Exporter(*arguments))


def run_in_fork(*arguments):
    """Run a program, and then end as Python ends a script."""
    worker_module.REPORT_SECONDS = 0
    run(*arguments)
    threading._shutdown()
    atexit._run_exitfuncs()


if __name__ == "__main__":
    run(*sys.argv[1:])
