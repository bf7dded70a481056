"""Tracks the work that event loops have handed to threads, so that a fake clock can wait for it.

It wraps the entry points of the threads and not those of the loop, so it also works with uvloop.
"""

import asyncio
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, thread
from functools import wraps
from unittest.mock import patch

import pytest

from forebay.msgstore.committer import Committer
from forebay.msgstore.worker import Worker
from support.common.thread_work import THREAD_WORK


def _tracked(submit: Callable) -> Callable:
    @wraps(submit)
    def track(*arguments, **options):
        future = submit(*arguments, **options)
        if loop := asyncio._get_running_loop():
            THREAD_WORK.add(loop, future)
        return future

    return track


def _delayed(work: Callable, seconds: float) -> Callable:
    @wraps(work)
    def delay(*arguments):
        time.sleep(seconds)
        return work(*arguments)

    return delay


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--delay-threads", type=float, metavar="SECONDS", help="wait before each call in a thread")


def pytest_configure(config: pytest.Config) -> None:
    for owner, name in (ThreadPoolExecutor, "submit"), (Worker, "run"), (Committer, "send"):
        patch.object(owner, name, _tracked(getattr(owner, name))).start()
    if seconds := config.option.delay_threads:
        for owner, name in (thread._WorkItem, "run"), (Worker, "_do"), (Committer, "_attempt"):
            patch.object(owner, name, _delayed(getattr(owner, name), seconds)).start()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    THREAD_WORK.reset(is_held=item.get_closest_marker("holds_threads") is not None)
