"""A worker whose jobs each wait for a line of standard input. Usage: worker.py KIND"""

import asyncio
import itertools
import multiprocessing
import os
import signal
import sys
import threading
import time
import weakref

from forebay.client import run_worker
from forebay.client.store.worker import Worker
from forebay.client.sync import SyncStore

ADDRESS = os.environ["STORE"]


def plain(job):
    os.write(1, b"began " + job.body + b"\n")
    os.read(0, 1)


async def awaiting(job):
    os.write(1, b"began " + job.body + b"\n")
    readable = asyncio.Event()
    asyncio.get_running_loop().add_reader(0, readable.set)
    await readable.wait()
    asyncio.get_running_loop().remove_reader(0)


async def blocking(job):
    plain(job)


async def to_thread(job):
    await asyncio.to_thread(plain, job)


async def signalled_thread(job):
    def run():
        time.sleep(0.2)  # The main thread is then waiting for I/O.
        signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
        os.read(0, 1)

    await asyncio.to_thread(run)


async def finalizer(job):
    def interrupt_twice():
        signal.raise_signal(signal.SIGINT)
        signal.raise_signal(signal.SIGINT)

    weakref.finalize(set(), interrupt_twice)
    await asyncio.Event().wait()


def report_stop(worker, stop=Worker.stop):
    stop(worker)
    os.write(1, b"stopping\n")


def forking(_job):
    def child():
        started.set()
        sum(itertools.repeat(0))  # never returns to the interpreter, as in a call of a native library

    context = multiprocessing.get_context("fork")
    started, process = context.Event(), context.Process(target=child)
    process.start()
    started.wait(60)
    process.terminate()
    process.join(60)
    os.write(1, f"{process.exitcode}\n".encode())


def loop():
    # Neither is closed, but the last acknowledgement must still be sent.
    jobs = SyncStore(ADDRESS).consume("jobs")
    signal.signal(signal.SIGTERM, lambda *_: jobs.stop())
    for job in jobs:
        plain(job)
        job.ack()


if "REPORT_STOP" in os.environ:
    Worker.stop = report_stop
if sys.argv[1] == "loop":
    loop()
else:
    run_worker(ADDRESS, "jobs", awaiting if sys.argv[1] == "async" else globals()[sys.argv[1]])
