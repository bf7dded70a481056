"""A worker whose one job starts processes, and prints their exit statuses. Usage: children.py KIND"""

import multiprocessing
import os
import signal
import subprocess
import sys

from forebay.client import run_worker

FORK = multiprocessing.get_context("fork")


def terminated():
    process = FORK.Process()
    process.start()
    process.join()
    yield process.exitcode


def killed():
    """Does not depend on the children, which gRPC may crash or block."""
    for _ in range(2):
        process = FORK.Process()
        process.start()
        process.kill()
        process.join()
        yield process.exitcode


def forked():
    for _ in range(10):
        with FORK.Pool(4) as pool:
            yield pool.apply(int)
        yield subprocess.call(["true"], preexec_fn=os.setsid)


def spawned():
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        yield pool.apply(int)
    yield subprocess.call(["true"], start_new_session=True)


def handle(_job):
    statuses = list(globals()[sys.argv[1]]())
    sys.stdout.write(" ".join(map(str, statuses)))
    signal.raise_signal(signal.SIGTERM)  # It stops the worker only if this thread no longer blocks it.


if __name__ == "__main__":
    if sys.argv[1] == "terminated":
        # This hook runs before the worker's.
        os.register_at_fork(after_in_child=lambda: signal.raise_signal(signal.SIGTERM))
    run_worker(os.environ["STORE"], "jobs", handle)
