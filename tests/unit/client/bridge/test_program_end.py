"""Watching for the end of a program's threads needs a thread only during Python's shutdown."""

import atexit
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

from forebay.client.sync.program_end import ProgramEnd


def test_worker_that_starts_in_another_thread_adds_no_thread_while_the_program_runs(monkeypatch):
    monkeypatch.setattr(atexit, "register", Mock())
    monkeypatch.setattr(threading, "_shutdown", Mock())
    outlast_threads = Mock()
    monkeypatch.setattr(ProgramEnd, "_outlast_threads", outlast_threads)
    with ThreadPoolExecutor() as pool:
        pool.submit(ProgramEnd(Mock(), Mock(), Mock()).watch_threads).result()
    assert "forebay-exit" not in [thread.name for thread in threading.enumerate()]
    outlast_threads.assert_not_called()
