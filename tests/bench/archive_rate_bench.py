"""An archive's start and its steady rate, apart.

    make bench NAME=archive-rate ARGS='[ROWS]'

The start is a whole job that archives one message, from its command to its exit. The steady rate is that of
`table_bench`, in a session that has archived before. CPU time includes the driver, the JVM and its workers, but not
the Store.
"""

import subprocess
import time
from contextlib import suppress

import psutil

from bench.common import ratio_line, scratch_directory
from bench.spark_jobs import job, warmed_up
from bench.table_bench import ROWS, SCHEMA, Workload, order, repeat, session
from support.spark.queues import blocking_store
from support.store.server import StoreServer

POLL_SECONDS = 0.1


def main():
    with warmed_up(), scratch_directory() as directory:
        server = StoreServer(directory)
        server.enable_amqp()
        with blocking_store(server) as store:
            repeat("a job that archives one message", lambda: start(store, directory))
            work = Workload(store, directory)
            with session(2) as run:
                steady = repeat(f"{ROWS} orders in a running job", lambda: work.archive(run, SCHEMA))
            script = repeat("pika and deltalake", work.script)
    print(ratio_line("archive-steady-cpu", ROWS / steady, ROWS / script))


def start(store, directory):
    """Return the CPU and wall seconds of a job. Its processes are sampled, since it does not wait for all of them."""
    queue = store.new_queue()
    store.publish(queue, [order(0, fits=True)])
    options = "--store", store.server.address, "--queue", queue, "--format", "delta", "--schema", SCHEMA
    used = {}
    began = time.perf_counter()
    with subprocess.Popen(
        job("archive", *options, "--output", str(directory / queue)), stdout=subprocess.DEVNULL
    ) as run:
        driver = psutil.Process(run.pid)
        while run.poll() is None:
            with suppress(psutil.NoSuchProcess):
                used |= {each.pid: sum(each.cpu_times()[:2]) for each in (driver, *driver.children(recursive=True))}
            time.sleep(POLL_SECONDS)
    assert run.returncode == 0
    return sum(used.values()), time.perf_counter() - began


if __name__ == "__main__":
    main()
