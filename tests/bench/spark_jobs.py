"""Runs Spark jobs as users do, with precompiled modules as in the container image."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from tempfile import TemporaryDirectory
from typing import NamedTuple

import psutil

CORES = "2"
SAMPLE_INTERVAL = 0.2
KINDS = ("Python", "Java", "workers")
"""The driver's two processes, and those that run its tasks."""


class Usage(NamedTuple):
    """What one process of a job has used."""

    kind: str
    cpu: float
    """Seconds."""
    peak: int
    """Resident bytes."""


def job(name: str, *arguments: str) -> list[str]:
    """Return the command line of a job."""
    return [sys.executable, "-m", "forebay_spark", name, "--cores", CORES, *arguments]


@contextmanager
def warmed_up() -> Iterator[None]:
    """Enable bytecode caching even where it is disabled, so that jobs do not recompile their modules."""
    saved = dict(os.environ)
    with TemporaryDirectory(prefix="bench-") as directory:
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
        os.environ["PYTHONPYCACHEPREFIX"] = directory
        subprocess.run(
            [sys.executable, "-c", "import forebay_spark.daemon, forebay_spark.verify.inspection"], check=True
        )
        try:
            yield
        finally:
            os.environ.clear()
            os.environ.update(saved)


def watch(process: subprocess.Popen[str]) -> list[Usage]:
    """Sample a job's processes until it ends. Nobody waits for Spark's workers, so `getrusage` would omit them."""
    driver = psutil.Process(process.pid)
    used: dict[int, Usage] = {}
    while process.poll() is None:
        for each in (driver, *driver.children(recursive=True)):
            with suppress(psutil.NoSuchProcess):
                kind = "Python" if each == driver else "Java" if each.name() == "java" else "workers"
                earlier = used[each.pid].peak if each.pid in used else 0
                used[each.pid] = Usage(kind, sum(each.cpu_times()[:2]), max(earlier, each.memory_info().rss))
        time.sleep(SAMPLE_INTERVAL)
    return list(used.values())
