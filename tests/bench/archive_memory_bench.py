"""Measures the memory of an archive's driver and executor, from which the default sizes of their pods follow.

    python -m bench.archive_memory_bench [--rows NAME] [--heap 512]

Each row archives a backlog to a Delta table with one executor process. The figures are the peaks of anonymous resident
memory, which a pod cannot give back. The driver's JVM also runs Spark's master, which a pod does not.
"""

import argparse
import json
import os
import sys
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import psutil

from bench.common import MIB
from support.common.processes import Running
from support.spark.cluster import executors_of
from support.spark.queues import BlockingStore, blocking_store
from support.store.server import StoreServer

TYPED = "id BIGINT, note STRING"
COMPUTED = f"{TYPED}, digest STRING AS sha2(note, 256)"
PARTS = [(pod, program) for pod in ("driver", "executor") for program in ("Java", "Python")]


class Backlog(NamedTuple):
    messages: int
    size: int
    schema: str


ROWS = {
    "small": Backlog(300_000, 200, TYPED),
    "large": Backlog(20, 15 * MIB, TYPED),
    "small-computed": Backlog(300_000, 200, COMPUTED),
    "large-computed": Backlog(20, 15 * MIB, COMPUTED),
}


def fill(store: BlockingStore, backlog: Backlog) -> str:
    queue = store.new_queue()
    step = max(1, MIB // backlog.size)
    for first in range(0, backlog.messages, step):
        numbers = range(first, min(first + step, backlog.messages))
        notes = ((number, os.urandom(backlog.size // 2 - 13).hex().encode()) for number in numbers)
        store.publish(queue, [b'{"id": %d, "note": "%b"}' % note for note in notes])
    return queue


def sample(driver: psutil.Process) -> Counter:
    executors = {each for java in executors_of(driver.pid) for each in (java, *java.children(recursive=True))}
    used = Counter()
    for process in (driver, *driver.children(recursive=True)):
        memory = process.memory_info()
        pod = "executor" if process in executors else "driver"
        if process.name() == "java":  # a JVM that starts a program appears twice for a moment
            used[pod, "Java"] = max(used[pod, "Java"], memory.rss - memory.shared)
        elif process.name().startswith("python"):
            used[pod, "Python"] += memory.rss - memory.shared
    return used


def measure(directory: Path, backlog: Backlog, heap: int) -> Counter:
    with blocking_store(StoreServer(directory)) as store:
        command = [
            *(sys.executable, "-m", "forebay_spark", "archive", f"--master=local-cluster[1,1,{heap}]"),
            *("--store", store.server.address, "--queue", fill(store, backlog), "--schema", backlog.schema),
            *("--output", directory / "lake", "--format=delta", "--figures", directory / "figures"),
            *(f"--conf=spark.{pod}.memory={heap}m" for pod in ("driver", "executor")),
            f"--conf=spark.executor.extraJavaOptions=-Xms{heap}m",  # as in Spark's image
        ]
        job = Running(command, directory / "job.log", {**os.environ, "SPARK_LOCAL_IP": "127.0.0.1"})
        peaks = Counter()
        while job.running:
            with suppress(psutil.Error):
                peaks |= sample(psutil.Process(job.process.pid))
            time.sleep(0.2)
    assert job.status == 0, job.tail()
    assert json.loads((directory / "figures").read_text())["figures"]["rows"] == backlog.messages
    return peaks


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--heap", type=int, default=512, help="of each JVM, in MiB")
    options = parser.parse_args()
    print("MiB".ljust(16), *(" ".join(part).rjust(16) for part in PARTS))
    for name in options.rows:
        with TemporaryDirectory(prefix="archive-memory-") as directory:
            peaks = measure(Path(directory), ROWS[name], options.heap)
        print(name.ljust(16), *(f"{peaks[part] // MIB:16}" for part in PARTS), flush=True)


if __name__ == "__main__":
    main()
