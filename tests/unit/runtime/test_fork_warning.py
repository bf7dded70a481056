"""The warning of a fork does not disturb the program that forks."""

import subprocess
import sys

import pytest

PROGRAM = """
import logging, os, threading
from forebay.common.grpc.process_checks import warn_at_first_fork

warn_at_first_fork(["a channel"])
lock = threading.Lock()
os.register_at_fork(before=lock.acquire, after_in_parent=lock.release)

class LockingHandler(logging.Handler):
    def emit(self, record):
        with lock:
            print(record.getMessage())

logging.root.addHandler(LockingHandler())
if not os.fork():
    os._exit(0)
"""


@pytest.mark.slow
def test_warning_reaches_a_log_handler_that_is_locked_during_a_fork():
    result = subprocess.run([sys.executable, "-c", PROGRAM], env={}, capture_output=True, timeout=60, check=True)
    assert b"gRPC may crash the child" in result.stdout
